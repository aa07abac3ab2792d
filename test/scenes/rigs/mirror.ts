/**
 * A **mirror** sends commands to the cluster and to a private instance of the model, and compares their answers. Its keys begin with `~`.
 *
 * The model's clock stands still, so that a whole pipeline can be planned ahead. Hence durations must be far longer than a scene, and
 * an answer that depends on the clock may be off by the time that has passed.
 */

import { commandsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { ANY_COUNT, SCRATCH, type Talk } from '../../../sim/database/explore/talks/talk.ts';
import { sketchWith } from '../../../sim/database/model/commands/sketch_bytes.ts';
import { Draft, nameOf, type Stored, TIMELESS } from '../../../sim/database/model/database.ts';
import { execute } from '../../../sim/database/model/execute.ts';
import {
  describe,
  type Expected,
  Matcher,
  matches,
  Refusal,
  type Reply,
} from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { dumpOf, parse } from '../../../sim/database/model/table.ts';

export const HOUR_MS = 3_600_000;
/** Times from here on were given absolutely, and must come back exactly. */
export const FAR_MS = 5e13;
/** The clocks of shards differ, and a consumer's `idle` may be a second too high. */
const CLOCK_SLACK_MS = 2000;
const PIPELINE_COMMANDS = 100;

/** What a command would do. */
export interface Plan {
  readonly words: Words;
  readonly answer: Expected;
  readonly changes: Draft['changes'];
}

export function withMirror(first: Talk, task: (mirror: Mirror) => void): void {
  const mirror = new Mirror(first.aside());
  task(mirror);
  mirror.clear();
  mirror.flush();
}

export class Mirror {
  readonly talk: Talk;
  readonly nowMs: number;
  readonly #startUs: number;
  readonly #records = new Map<string, Stored>();
  readonly #keys = new Set<string>();
  readonly #unsent: { readonly words: Words; readonly answer: Expected; readonly after: Words }[] = [];
  #lastWrite: Words = [];

  constructor(talk: Talk) {
    this.talk = talk;
    this.#startUs = talk.state.nowUs;
    this.expect('OK', ['PSETEX', '~clock', `${HOUR_MS}`, '']);
    this.nowMs = Number(this.ask(['PEXPIRETIME', '~clock'])) - HOUR_MS;
  }

  get keys(): string[] {
    return Array.from(this.#records.values(), ({ key }) => key);
  }

  find(key: string): Stored | undefined {
    return this.#records.get(nameOf(SCRATCH, key));
  }

  plan(words: Words, chosen: readonly string[] = []): Plan {
    const draft = new Draft(this.#records, { ...TIMELESS, nowMs: () => this.nowMs, chosen });
    const answer = execute({ database: SCRATCH, action: words }, draft, 'one');
    return { words, answer, changes: draft.changes };
  }

  /** @param wire Other words with the same meaning. */
  follow(plan: Plan, wire = plan.words): void {
    const { row } = parse(plan.words);
    let { changes } = plan;
    if (row.traits.includes('random')) {
      const reply = this.ask(wire);
      const picked = this.plan(plan.words, [reply].flat().map(String));
      this.talk.compare(reply, picked.answer, wire);
      changes = picked.changes;
    } else
      this.expect(
        /^H?P?(TTL|EXPIRETIME)$|^X(INFO|PENDING)$/.test(wire[0])
          ? this.#timed(plan.answer, wire[0])
          : plan.answer,
        wire,
      );
    if (row.access === 'write') this.#lastWrite = wire;
    for (const [name, stored] of changes)
      if (stored === undefined) this.#records.delete(name);
      else this.#records.set(name, stored);
  }

  send(...commands: Words[]): void {
    for (const words of commands) this.follow(this.plan(words));
  }

  run(text: string): void {
    this.send(...commandsOf(text));
  }

  /** Reads all that the key holds. */
  show(key: string): void {
    const stored = this.find(key);
    this.send(['PEXPIRETIME', key]);
    if (stored === undefined) return;
    this.send(...(stored.type === 'string' ? [['GET', key]] : dumpOf(stored)));
    if (stored.type === 'zset') this.send(['ZCARD', key], ['ZMSCORE', key, ...stored.content.keys()]);
    if (stored.type === 'sketch') this.expect(sketchWith(stored.content), ['GET', key]);
  }

  /** Sends a command that the model does not follow. */
  expect(answer: Expected, words: Words): void {
    for (const word of words) if (word.length > 1 && /^\{?~/.test(word)) this.#keys.add(word);
    if (this.#unsent.push({ words, answer, after: this.#lastWrite }) >= PIPELINE_COMMANDS) this.flush();
  }

  expectEach(answer: Expected, text: string): void {
    for (const words of commandsOf(text)) this.expect(answer, words);
  }

  refuses(phrase: string, text: string): void {
    this.expectEach(new Refusal(phrase), text);
  }

  ask(words: Words): Reply {
    this.flush();
    return this.talk.ask(words);
  }

  clear(): void {
    this.expect(ANY_COUNT, ['DEL', ...this.#keys]);
    this.#records.clear();
  }

  flush(): void {
    const sent = this.#unsent.splice(0);
    const replies = this.talk.askAll(sent.map(({ words }) => words));
    for (const [at, { words, answer, after }] of sent.entries())
      if (!matches(answer, replies[at]))
        this.talk.fail(
          `sent ${describe(words)} after ${describe(after)}\nit got ${describe(replies[at])}\nthe model answers ${describe(answer)}`,
        );
  }

  /** The answer with a tolerance for each time and duration in it. */
  #timed(answer: Expected, verb: string, label?: Expected): Expected {
    if (Array.isArray(answer))
      return answer.map((item, at) =>
        this.#timed(item, verb, verb === 'XPENDING' && at === 2 ? 'idle' : answer[at - 1]),
      );
    if (typeof answer !== 'number' || answer < 0) return answer;
    const unitMs = /^H?[TE]/.test(verb) ? 1000 : 1;
    const isDuration = verb.endsWith('TTL') || label === 'idle' || label === 'inactive';
    if (!isDuration && (answer < HOUR_MS || answer * unitMs >= FAR_MS)) return answer;
    const slackMs = (): number => CLOCK_SLACK_MS + (this.talk.state.nowUs - this.#startUs) / 1000;
    return new Matcher(
      () => `about ${answer}`,
      (reply) => typeof reply === 'number' && reply >= 0 && Math.abs(reply - answer) * unitMs <= slackMs(),
    );
  }
}
