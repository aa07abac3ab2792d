/**
 * Holds what an explorer is told against the reference model. Nobody else writes to its buckets, so the model takes in the
 * committed entries that touch them, one for each write that was answered, and knows all that can be read there, but for the
 * time of the state it is read from: that lies between two that are known, and never runs back.
 */
import type { LongRead, PointRead, Read, Write } from '../../../src/kv/request.ts';
import { type Answer, describeAnswer, isRefusal, sameAnswer } from '../../spec/answer.ts';
import { feedProblem } from '../../spec/feed.ts';
import { type ModelStep, ReferenceModel } from '../../spec/model.ts';
import type { OwnBuckets } from './buckets.ts';
import { bucketsOf, type CommittedWrite, type EntryLog } from './entry_log.ts';

/** The last committed entry, when something was asked for and when it was answered. */
export interface Window {
  readonly askedAt: number;
  readonly answeredAt: number;
}

/** What the model answers, as the command is replied to: where several replies are right, the one that was given. */
export type Form = (right: Answer, told: Answer) => Answer;

export const PLAIN: Form = (right) => right;

/** One of the listed answers, or nothing when there is none. */
export const anyOf: Form = (right, told) =>
  Array.isArray(right) && !right.includes(told) ? (right[0] ?? null) : told;

export interface Watched {
  readonly bucket: string;
  readonly key: Uint8Array;
  /** One of these. */
  readonly revisions: readonly number[];
}

export class Judge {
  readonly model = new ReferenceModel();
  readonly #log: EntryLog;
  readonly #buckets: OwnBuckets;
  /** Of the last entry that was taken in. */
  #writtenAt: number;

  constructor(log: EntryLog, buckets: OwnBuckets) {
    this.#log = log;
    this.#buckets = buckets;
    this.#writtenAt = log.lastIndex;
  }

  get writtenAt(): number {
    return this.#writtenAt;
  }

  /**
   * A write was answered.
   * @param meantFor What it should be, by the entry that it is in.
   * @returns what is wrong; null: nothing.
   */
  write(meantFor: (found: Write | null) => Write, told: Answer, form: Form): string | null {
    const meant = meantFor(null);
    if (!this.#isWritten(meant))
      return this.#compare(told, this.model.apply(this.model.revision, 0, meant), form);
    const found = this.#log.next(this.#writtenAt, (committed) => this.#isOwn(committed, meant, told));
    if (found === null) return `was answered ${describeAnswer(told)} and is not committed`;
    const { index, write } = found;
    if (!isSame(write, meantFor(write))) return `has become entry ${index}, ${describe(write)}`;
    const timeMs = this.#log.timeAt(index);
    if (timeMs < this.model.nowMs) return `is entry ${index}, whose time is before that of an earlier answer`;
    this.#writtenAt = index;
    this.model.advance(timeMs);
    return this.#compare(told, this.model.apply(index, timeMs, write), form);
  }

  /**
   * A script was answered, or a transaction with a script or a scan. The model does the steps at the place of its entry; later reads
   * show whether the entry has done the same.
   */
  evaluated(
    watched: readonly Watched[],
    steps: readonly ModelStep[],
    told: Answer,
    form: Form,
  ): string | null {
    const found = this.#log.next(this.#writtenAt, ({ write }) => this.#isInOwnBucket(write));
    if (found === null) return `was answered ${describeAnswer(told)} and is not committed`;
    this.#writtenAt = found.index;
    this.model.advance(this.#log.timeAt(found.index));
    const matches = watched.map((key) =>
      key.revisions.map((revision) => revision === (this.model.find(key)?.revision ?? 0)),
    );
    const isChanged = matches.some((each) => (told === null ? each.includes(false) : !each.includes(true)));
    return this.#compare(told, isChanged ? null : form(this.model.run(found.index, steps), told), PLAIN);
  }

  /** A read was answered that must see all that was written before it was asked for. */
  read(read: Read, told: Answer, window: Window, form: Form): string | null {
    const lowMs = Math.max(this.model.nowMs, this.#log.timeAt(window.askedAt));
    const seenMs = this.#findTime(read, told, window, form, lowMs);
    if (typeof seenMs === 'string') return seenMs;
    this.model.advance(seenMs);
    return null;
  }

  /** A read of what some node holds: it has applied entry `least` at least. */
  readStale(read: Read, told: Answer, window: Window, form: Form, least: number): string | null {
    // It may have missed some of the writes.
    if (least < this.#writtenAt) return null;
    const seenMs = this.#findTime(read, told, { ...window, askedAt: least }, form, this.#log.timeAt(least));
    return typeof seenMs === 'string' ? seenMs : null;
  }

  /** What the keys' revisions may have been in this window, each of them. */
  revisions(bucket: string, keys: readonly Uint8Array[], { askedAt, answeredAt }: Window): number[][] {
    const lowMs = Math.max(this.model.nowMs, this.#log.timeAt(askedAt));
    const times = this.#timesFrom(lowMs, answeredAt);
    return keys.map((key) => times.map((atMs) => this.model.find({ bucket, key }, atMs)?.revision ?? 0));
  }

  /** Something was committed that nobody was told of, or that was refused; null: nothing was. */
  findLeft(): string | null {
    const left = this.#log.next(this.#writtenAt, ({ write }) => this.#isInOwnBucket(write));
    return left === null
      ? null
      : `entry ${left.index} was refused or asked for once: ${describe(left.write)}`;
  }

  /** The first time at which this is the answer, or what is wrong with it at all of them. */
  #findTime(read: Read, told: Answer, window: Window, form: Form, lowMs: number): number | string {
    let problem = '';
    for (const atMs of this.#timesFrom(lowMs, window.answeredAt)) {
      const found = this.#problemAt(read, told, window, form, atMs);
      if (found === null) return atMs;
      problem ||= found;
    }
    return problem;
  }

  #problemAt(read: Read, told: Answer, window: Window, form: Form, atMs: number): string | null {
    if (read.type === 'feed') return feedProblem(this.model, read, told, { ...window, atMs });
    const right = this.model.read(read as PointRead | Exclude<LongRead, { type: 'feed' }>, atMs);
    // The leader's clock may be ahead of the last entry.
    const mayBeLess = read.type === 'expiry' && read.from === 'now' && Number(right) >= 0;
    if (mayBeLess && typeof told === 'number' && told >= 0 && told <= Number(right)) return null;
    return this.#compare(told, right, form);
  }

  /** From `lowMs` to the time at which `index` was applied: when it begins, and whenever a key expires. */
  #timesFrom(lowMs: number, index: number): number[] {
    const highMs = this.#log.timeAt(index);
    const times = [lowMs];
    for (const bucket of Object.values(this.#buckets)) {
      for (const [, { expiresAtMs }] of this.model.cellsOf(bucket))
        if (expiresAtMs > lowMs && expiresAtMs <= highMs) times.push(expiresAtMs);
    }
    return times.sort((a, b) => a - b);
  }

  #isWritten(write: Write): boolean {
    return write.type.startsWith('session-') || bucketsOf(write).length > 0;
  }

  /** What is of no bucket is known by what it says, and a new session by its number. */
  #isOwn({ index, write }: CommittedWrite, meant: Write, told: Answer): boolean {
    if (bucketsOf(write).length > 0) return this.#isInOwnBucket(write);
    return isSame(write, meant) && (write.type !== 'session-open' || index === told);
  }

  #isInOwnBucket(write: Write): boolean {
    return bucketsOf(write).some((bucket) => Object.values(this.#buckets).includes(bucket));
  }

  #compare(told: Answer, answer: Answer, form: Form): string | null {
    const right = isRefusal(answer) ? answer : form(answer, told);
    if (sameAnswer(told, right)) return null;
    return `was answered ${describeAnswer(told)}, and not ${describeAnswer(right)}`;
  }
}

/** Whether they hold the same, in any order of their fields. */
function isSame(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b;
  const [names, others] = [Object.keys(a), Object.keys(b)];
  return (
    names.length === others.length &&
    names.every((name) => isSame((a as Record<string, unknown>)[name], (b as Record<string, unknown>)[name]))
  );
}

function describe(write: Write): string {
  return JSON.stringify(write, (_name, value: unknown) => {
    if (value instanceof Uint8Array) return new TextDecoder().decode(value);
    return typeof value === 'bigint' ? String(value) : value;
  });
}
