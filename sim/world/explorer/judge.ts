/**
 * Checks an explorer's replies against the reference model. For each answered write, the model applies the next committed
 * entry that touches the explorer's buckets. No other client writes there, so only the time of a read is uncertain. That
 * time lies between two known times and never goes back.
 */
import type { LongRead, PointRead, Read, Write } from '../../../src/kv/request.ts';
import { type Answer, describeAnswer, isRefusal, sameAnswer } from '../../spec/answer.ts';
import { feedProblem } from '../../spec/feed.ts';
import { isRead } from '../../spec/meaning.ts';
import { type ModelStep, ReferenceModel } from '../../spec/model.ts';
import type { OwnBuckets } from './buckets.ts';
import { bucketsOf, type CommittedWrite, type EntryLog } from './entry_log.ts';

/** The commit index when a command was sent, and when it was answered. */
export interface Window {
  readonly askedAt: number;
  readonly answeredAt: number;
}

/** Converts the model's answer to the expected reply. Where several replies are right, it returns the actual one. */
export type Form = (right: Answer, actual: Answer) => Answer;

export const PLAIN: Form = (right) => right;

/** Accepts any of the listed answers. If the list is empty, the expected answer is null. */
export const anyOf: Form = (right, actual) =>
  Array.isArray(right) && !right.includes(actual) ? (right[0] ?? null) : actual;

export interface Watched {
  readonly bucket: string;
  readonly key: Uint8Array;
  /** The revisions that WATCH may have seen. */
  readonly revisions: readonly number[];
}

export class Judge {
  readonly model = new ReferenceModel();
  readonly #log: EntryLog;
  readonly #buckets: OwnBuckets;
  /** The index of the last entry that the model applied. */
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
   * Checks the reply to a write. Returns what is wrong, or null.
   * @param meantFor Builds the expected write, given the one found in the log.
   */
  write(meantFor: (found: Write | null) => Write, actual: Answer, form: Form): string | null {
    const meant = meantFor(null);
    if (!this.#isWritten(meant))
      return this.#compare(actual, this.model.apply(this.model.revision, 0, meant), form);
    const found = this.#log.next(this.#writtenAt, (committed) => this.#isOwn(committed, meant, actual));
    if (found === null) return `was answered ${describeAnswer(actual)} and is not committed`;
    const { index, write } = found;
    if (!isSame(write, meantFor(write))) return `has become entry ${index}, ${describe(write)}`;
    const timeMs = this.#log.timeAt(index);
    if (timeMs < this.model.nowMs) return `is entry ${index}, whose time is before that of an earlier answer`;
    this.#writtenAt = index;
    this.model.advance(timeMs);
    return this.#compare(actual, this.model.apply(index, timeMs, write), form);
  }

  /**
   * Checks the reply to a script, or to a transaction with a script or a scan. The model runs the steps at the entry's
   * index. Later reads show whether the entry had the same effect. Without an effect there is no entry, as for a read.
   */
  evaluated(
    watched: readonly Watched[],
    steps: readonly ModelStep[],
    actual: Answer,
    window: Window,
    form: Form,
  ): string | null {
    const problemAt = (index: number, timeMs: number, judged = form): string | null => {
      this.model.advance(timeMs);
      const matches = watched.map((key) =>
        key.revisions.map((revision) => revision === (this.model.find(key)?.revision ?? 0)),
      );
      // The watch of a missing key also fails if the key was created meanwhile, or if the leader's journal cannot tell.
      const isChanged = matches.some((each, at) =>
        actual === null ? each.includes(false) || watched[at].revisions.includes(0) : !each.includes(true),
      );
      return this.#compare(actual, isChanged ? null : judged(this.model.run(index, steps), actual), PLAIN);
    };
    const calls = steps.flatMap((step) => (step.type === 'calls' ? step.steps : [step]));
    if (actual === null || isRefusal(actual) || !calls.some(isWriteStep)) {
      const hasTtl = calls.some((step) => step.type === 'expiry' && step.from === 'now');
      const judged: Form = (right) =>
        hasTtl ? withLowerNumbers(form(right, actual), actual) : form(right, actual);
      const lowMs = Math.max(this.model.nowMs, this.#log.timeAt(window.askedAt));
      let problem: string | null = null;
      for (const atMs of this.#timesFrom(lowMs, window.answeredAt)) {
        problem = this.model.withoutEffect(() => problemAt(this.model.revision, atMs, judged));
        if (problem === null) break;
      }
      return problem;
    }
    const found = this.#log.next(this.#writtenAt, ({ write }) => this.#isInOwnBucket(write));
    if (found === null) return `was answered ${describeAnswer(actual)} and is not committed`;
    this.#writtenAt = found.index;
    return problemAt(found.index, this.#log.timeAt(found.index));
  }

  /** Checks the reply to a linearizable read. */
  read(read: Read, actual: Answer, window: Window, form: Form): string | null {
    const lowMs = Math.max(this.model.nowMs, this.#log.timeAt(window.askedAt));
    const seenMs = this.#findTime(read, actual, window, form, lowMs);
    if (typeof seenMs === 'string') return seenMs;
    this.model.advance(seenMs);
    return null;
  }

  /** Checks the reply to a stale read from a node that has applied at least entry `least`. */
  readStale(read: Read, actual: Answer, window: Window, form: Form, least: number): string | null {
    // The node may not have applied the explorer's latest writes, so the reply cannot be checked.
    if (least < this.#writtenAt) return null;
    const seenMs = this.#findTime(read, actual, { ...window, askedAt: least }, form, this.#log.timeAt(least));
    return typeof seenMs === 'string' ? seenMs : null;
  }

  /** For each key, the revisions that it may have had during the window. */
  revisions(bucket: string, keys: readonly Uint8Array[], { askedAt, answeredAt }: Window): number[][] {
    const lowMs = Math.max(this.model.nowMs, this.#log.timeAt(askedAt));
    const times = this.#timesFrom(lowMs, answeredAt);
    return keys.map((key) => times.map((atMs) => this.model.find({ bucket, key }, atMs)?.revision ?? 0));
  }

  /** Describes a committed write that was refused or never acknowledged, or returns null. */
  findLeft(): string | null {
    const left = this.#log.next(this.#writtenAt, ({ write }) => this.#isInOwnBucket(write));
    return left === null
      ? null
      : `entry ${left.index} was committed but never acknowledged: ${describe(left.write)}`;
  }

  /** Returns the earliest time at which the reply is right, or the problem if there is no such time. */
  #findTime(read: Read, actual: Answer, window: Window, form: Form, lowMs: number): number | string {
    let problem = '';
    for (const atMs of this.#timesFrom(lowMs, window.answeredAt)) {
      const found = this.#problemAt(read, actual, window, form, atMs);
      if (found === null) return atMs;
      problem ||= found;
    }
    return problem;
  }

  #problemAt(read: Read, actual: Answer, window: Window, form: Form, atMs: number): string | null {
    if (read.type === 'feed') return feedProblem(this.model, read, actual, { ...window, atMs });
    const right = this.model.read(read as PointRead | Exclude<LongRead, { type: 'feed' }>, atMs);
    // The reported TTL may be lower than the model's, because the leader's clock may be ahead of the last entry.
    const mayBeLess = read.type === 'expiry' && read.from === 'now' && Number(right) >= 0;
    if (mayBeLess && typeof actual === 'number' && actual >= 0 && actual <= Number(right)) return null;
    return this.#compare(actual, right, form);
  }

  /** The times at which a read's answer can change: `lowMs`, and each later expiry up to the time of entry `index`. */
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

  /** A write that names no bucket is recognized by its contents, and a new session also by its id. */
  #isOwn({ index, write }: CommittedWrite, meant: Write, actual: Answer): boolean {
    if (bucketsOf(write).length > 0) return this.#isInOwnBucket(write);
    return isSame(write, meant) && (write.type !== 'session-open' || index === actual);
  }

  #isInOwnBucket(write: Write): boolean {
    return bucketsOf(write).some((bucket) => Object.values(this.#buckets).includes(bucket));
  }

  #compare(actual: Answer, answer: Answer, form: Form): string | null {
    // The number of a failed command depends on the form: MULTI also counts those that are no steps.
    const isFinal = isRefusal(answer) && !answer.endsWith('of the transaction failed');
    const right = isFinal ? answer : form(answer, actual);
    if (sameAnswer(actual, right)) return null;
    return `was answered ${describeAnswer(actual)}, and not ${describeAnswer(right)}`;
  }
}

function isWriteStep(step: ModelStep): boolean {
  return step.type !== 'denied' && step.type !== 'calls' && !isRead(step);
}

/** A reported TTL may be lower than the model's, because the leader's clock may be ahead of the last entry. */
function withLowerNumbers(right: Answer, actual: Answer): Answer {
  if (Array.isArray(right) && Array.isArray(actual))
    return right.map((item, at) => withLowerNumbers(item, actual[at]));
  return typeof right === 'number' && typeof actual === 'number' && actual >= 0 && actual <= right
    ? actual
    : right;
}

/** Deep equality that ignores the order of fields. */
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
