/** A **visit** is a scene with a bucket, a user, channels and raw connections of its own. It knows exactly what each must receive. */

import { RespReader } from '../../../sim/database/explore/run/resp_reader.ts';
import { PORTS } from '../../../sim/database/explore/run/settings.ts';
import type { Entrance } from '../../../sim/database/explore/short_scenario.ts';
import { SPREAD_MS } from '../../../sim/database/explore/talks/helpers/cluster.ts';
import { type Command, wordsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { Talk } from '../../../sim/database/explore/talks/talk.ts';
import { bytesOf, type Expected, type Reply } from '../../../sim/database/model/reply.ts';
import { PROXY_HOST } from '../../../sim/database/world/audit/sim_proxy.ts';
import { encode } from '../../../sim/database/world/audit/wire.ts';
import { hostOf } from '../../../sim/database/world/faults/faults.ts';
import type { Endpoint } from '../../../sim/env/network/endpoint.ts';
import type { ConnectionHandler } from '../../../src/io/network.ts';
import { type Case, expectAll } from './cases.ts';
import { type Place, type Scene, scene } from './scene.ts';

export const BUCKET = 'visited';
export const USER = 'visitor';
/** A healthy cluster does in this time what it does at once. It is shorter than the timers that would hide a lost wake-up. */
export const PROMPT_MS = 700;
export const ANSWER_MS = 3500;
/** What must not arrive has this long to do so. */
export const SILENCE_MS = 60;

/** @param place With `throughProxy`, the visit's further connections use the proxy. */
export function visit(
  title: string,
  check: (v: Visit) => void,
  { throughProxy = false, ...place }: Place & { readonly throughProxy?: boolean } = {},
): Scene {
  const run = ({ harness, line, words, args }: Talk): void => {
    const v = new Visit(harness, line, words, args);
    v.isProxied = throughProxy;
    v.run(`USE ${BUCKET}`);
    check(v);
    v.end();
  };
  return scene(title, run, place);
}

export class Visit extends Talk {
  isProxied = false;
  /** The commands that remove what it has made. */
  readonly undoing = new Set([`DROP BUCKET ${BUCKET}`]);
  readonly #endpoints: Endpoint[] = [];

  /** The proxy, or the node after the visit's own. */
  get entrance(): Entrance {
    return {
      way: this.isProxied ? 'proxy' : 'node',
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
