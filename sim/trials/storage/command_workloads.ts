/** The two workloads of `command_trial.ts`. */
import { utf8 } from '../../../src/codec/bytes.ts';
import type { OnceWrite, Point, Read, Write } from '../../../src/kv/request.ts';
import type { SimRandom } from '../../env/random.ts';
import { drawKeyCommand, drawWords, meaningOf } from '../../spec/connection_commands.ts';
import { ALL_KEYS, Draws } from '../../spec/draws.ts';
import { bind, isRead } from '../../spec/meaning.ts';
import type { ReferenceModel } from '../../spec/model.ts';
import { resolveFromModel } from '../../spec/placeholders.ts';

/** Long enough that no session expires. */
const IDLE_MS = 1_000_000;
const TTL_MS_MAX = 60;

export interface Workload {
  readonly type: 'commands' | 'time';
  readonly buckets: readonly string[];
  readonly keys: readonly Uint8Array[];
  /** The most requests in one round. */
  readonly batchMax: number;
  readonly sessions: readonly { readonly id: number }[];
  /** Draws a point read, or the write of the next log entry. */
  draw(model: ReferenceModel, wallMs: number): Write | Read;
}

export class CommandWorkload implements Workload {
  readonly type = 'commands';
  readonly buckets = ['b'];
  readonly keys = ALL_KEYS.map(utf8);
  readonly batchMax = 16;
  readonly sessions: { readonly id: number; last: number }[] = [];
  readonly #random: SimRandom;
  readonly #draws: Draws;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#draws = new Draws(random, 'resp');
  }

  draw(model: ReferenceModel, wallMs: number): Write | Read {
    const random = this.#random;
    if (random.chance(30)) {
      this.sessions.push({ id: model.revision + 1, last: 0 });
      return { type: 'session-open', idleMs: IDLE_MS };
    }
    const request = this.#drawCommand(model, wallMs);
    if (isRead(request) || this.sessions.length === 0 || random.chance(500)) return request;
    const session = random.pick(this.sessions);
    // A client that got no reply repeats the write under the same number.
    const number = session.last > 0 && random.chance(400) ? random.between(1, session.last) : ++session.last;
    return { type: 'session-write', session: session.id, number, write: request as OnceWrite };
  }

  /** Skips the commands that the server refuses before they reach the state machine. */
  #drawCommand(model: ReferenceModel, wallMs: number): Write | Read {
    const [bucket] = this.buckets;
    for (;;) {
      const words = this.#random.chance(400) ? drawWords('TXN', this.#draws) : drawKeyCommand(this.#draws);
      const resolved = words.map((word) => resolveFromModel(word, model, bucket, wallMs));
      const meaning = meaningOf(resolved, 'resp');
      if ('type' in meaning) return bind(meaning, bucket);
    }
  }
}

export class TimeWorkload implements Workload {
  readonly type = 'time';
  readonly buckets = ['a', 'b'];
  readonly keys: Uint8Array[];
  readonly batchMax = 8;
  readonly sessions = [];
  readonly #random: SimRandom;

  constructor(random: SimRandom) {
    this.#random = random;
    this.keys = Array.from({ length: random.pick([3, 10, 400]) }, (_none, at) => utf8(`k${at}`));
  }

  draw(model: ReferenceModel): Write {
    const random = this.#random;
    const [bucket, key, value] = [
      random.pick(this.buckets),
      random.pick(this.keys),
      utf8(`${model.revision + 1}`.padEnd(random.pick([0, 60]), `${model.revision}`)),
    ];
    const draw = random.below(1000);
    if (draw < 150) {
      const expiry = { type: 'after' as const, ms: random.between(1, 4 * TTL_MS_MAX) };
      const write: Point =
        draw < 40
          ? { type: 'persist', bucket, key }
          : { type: 'expire', bucket, key, expiry, when: 'always' };
      if (random.chance(700)) return write;
      return { type: 'transaction', guards: [], success: [write, { type: 'get', bucket, key }], failure: [] };
    }
    if (draw < 500) {
      const condition = { type: random.chance(300) ? ('absent' as const) : ('always' as const) };
      const expiry = { type: 'after' as const, ms: random.between(1, TTL_MS_MAX) };
      return { type: 'set-if', bucket, key, value, condition, expiry, answer: 'status' };
    }
    if (draw < 580) return { type: 'delete', bucket, keys: [key] };
    if (draw < 590) return { type: 'delete', bucket, keys: this.keys };
    if (draw < 600) return { type: 'drop-all' };
    return draw < 620 ? { type: 'drop-bucket', bucket } : { type: 'set', bucket, key, value };
  }
}
