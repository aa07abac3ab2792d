/**
 * A **visit** is a talk with a bucket, a user, channels and connections of its own, which no other check follows. It takes place
 * only while nothing else happens, so it knows exactly what each connection must receive. It removes all of them afterwards.
 */

import type { ConnectionHandler } from '../../../../src/io/network.ts';
import type { Endpoint } from '../../../env/network/endpoint.ts';
import { bytesOf, type Expected, type Reply } from '../../../model/reply.ts';
import { PROXY_HOST } from '../../../world/audit/sim_proxy.ts';
import { encode } from '../../../world/audit/wire.ts';
import { hostOf } from '../../../world/faults/faults.ts';
import { RespReader } from '../../run/resp_reader.ts';
import { PORTS } from '../../run/settings.ts';
import type { Entrance } from '../../short_scenario.ts';
import { Talk, type TalkRow, talk } from '../talk.ts';
import { type Case, expectAll } from './cases.ts';
import { SPREAD_MS } from './cluster.ts';
import { type Command, wordsOf } from './commands.ts';
import { isExclusive } from './conditions.ts';

export const BUCKET = 'visited';
export const USER = 'visitor';
/** A healthy cluster does in this time what it does at once. It is shorter than the timers that would hide a lost wake-up. */
export const PROMPT_MS = 700;
export const ANSWER_MS = 3500;
/** What must not arrive has this long to do so. */
export const SILENCE_MS = 60;

export function visit(syntax: string, check: (v: Visit) => void): TalkRow {
  const run = (first: Talk): void => {
    const { state, harness, line, words, args } = first;
    const isOverheard = harness.deliveries.subscriptions.some((one) => one.covers('v:'));
    if (!isExclusive(first) || state.isRearranged || isOverheard) return;
    const v = new Visit(harness, first.as(`host@${line.entrance.node}`).line, words, args);
    try {
      v.run(`USE ${BUCKET}`);
      check(v);
    } finally {
      v.end();
    }
  };
  return talk(syntax, run, ['node']);
}

export class Visit extends Talk {
  /** The commands that remove what it has made. */
  readonly undoing = new Set([`DROP BUCKET ${BUCKET}`]);
  readonly #endpoints: Endpoint[] = [];

  /** The proxy if the talk's words name it. Otherwise the node after the talk's own. */
  get entrance(): Entrance {
    return {
      way: this.args.has('PROXY') ? 'proxy' : 'node',
      node: (this.line.entrance.node % this.state.setup.nodes) + 1,
    };
  }

  run(...commands: readonly Command[]): Reply[] {
    return this.askAll(commands.map(wordsOf));
  }

  /** Gives the user all rights, and then applies the rules. */
  setUser(rules: string): void {
    this.undoing.add(`ACL DELUSER ${USER}`);
    this.expect('OK', wordsOf(`ACL SETUSER ${USER} reset on nopass ~* &* +@all ${rules}`));
    this.state.world.advance(this.state.setup.nodes > 1 ? SPREAD_MS : 1);
  }

  connect({ way, node }: Entrance, onData: ConnectionHandler['onData']): Endpoint {
    if (way === 'proxy' && this.harness.proxy === null) this.harness.lineOf('host@proxy').leave();
    const address = { host: way === 'proxy' ? PROXY_HOST : hostOf(node), port: PORTS[way] };
    const endpoint: Endpoint = this.state.outside.connect(address, {
      onData,
      onEnd: (): void => endpoint.destroy(),
      onClose: () => {},
    }) as Endpoint;
    this.#endpoints.push(endpoint);
    return endpoint;
  }

  waitFor(what: string, holds: () => boolean, limitMs = PROMPT_MS): void {
    if (!this.state.runUntil(limitMs, holds)) this.fail(`has waited ${limitMs} ms in vain for ${what}`);
  }

  end(): void {
    for (const endpoint of this.#endpoints) endpoint.destroy();
    this.line.leave();
    const line = this.harness.lineOf(`host@${this.line.entrance.node}`);
    line.ask([...this.undoing].map(wordsOf));
    line.leave();
    this.state.world.advance(SILENCE_MS);
  }
}

/** A visit's connection in RESP3. */
export class RespLine {
  readonly endpoint: Endpoint;
  /** The messages and invalidations that no check has taken yet. */
  readonly pushes: (readonly Reply[])[] = [];
  readonly #replies: Reply[] = [];
  readonly #visit: Visit;

  constructor(v: Visit, entrance = v.entrance) {
    const reader = new RespReader();
    this.#visit = v;
    this.endpoint = v.connect(entrance, (bytes) => {
      reader.push(bytes);
      for (let next = reader.next(); next !== null; next = reader.next()) {
        const { type, reply } = next;
        if (type === '>' && Array.isArray(reply) && !reply[0].endsWith('subscribe')) this.pushes.push(reply);
        else this.#replies.push(reply);
      }
    });
    this.run('HELLO 3', `USE ${BUCKET}`);
  }

  /** Sends one pipeline. A subscription has a reply for each name, so an echo marks the end. */
  run(...commands: readonly Command[]): Reply[] {
    this.endpoint.write(bytesOf(encode([...commands, 'ECHO end'].map(wordsOf))));
    this.#visit.waitFor(
      `the replies to ${commands.join().slice(0, 200)}`,
      () => this.#replies.at(-1) === 'end',
      ANSWER_MS,
    );
    return this.#replies.splice(0).slice(0, -1);
  }

  expectAll(cases: readonly Case[]): void {
    expectAll(this.#visit, cases, (commands) => this.run(...commands));
  }

  expectPushes(expected: readonly Expected[]): void {
    this.#visit.state.runUntil(ANSWER_MS, () => this.pushes.length >= expected.length);
    this.run();
    this.#visit.compare(this.pushes.splice(0), expected);
  }
}
