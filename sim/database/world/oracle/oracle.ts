/**
 * Checks every answer exactly, without a search. It replays the clients' requests on the reference model in the order of their
 * log entries, so a write has one right answer. Any other request must match a state between its call and its answer.
 *
 * It also checks what `docs/consistency.md` promises about order and errors: a connection's commands take effect in
 * order, a write takes effect at most once, and never after it was refused or overtaken.
 */

import { Draft, type Moment, nameOf } from '../../model/database.ts';
import { describe, ErrorReply, type Expected, matches, type Reply } from '../../model/reply.ts';
import { declaredKeysIn, hasScript, hasTrait, isWords, type Request } from '../../model/request.ts';
import { Call, type Connection } from './call.ts';
import { CommitOrder, type EntryListener } from './commit_order.ts';
import { changedWatch, executeAt, explain, mayAbort, refusalOf } from './explain.ts';
import { Timeline, timeIn, wallOffsetIn } from './timeline.ts';

export interface OracleOptions {
  readonly nowUs: () => number;
  readonly onFlushedAll?: () => void;
  readonly fail: (message: string) => void;
  /** A stale read may exceed its `MAXAGE` by this factor, because clocks drift. Infinite if they may stop. */
  readonly ageFactor: number;
}

const SHOWN_CALLS = 8;
const SHOWN_ANSWERS = 4;

export class Oracle implements EntryListener {
  readonly timeline: Timeline;
  readonly commitOrder: CommitOrder;
  /** The answers that were checked exactly. */
  checked = 0;
  /** The upgrade is not finished yet. */
  isBeforeUpgrade = false;
  /** Before `endingUs`, search indexes have all strings that hold JSON, as in the last release. From `endedUs` on they have none. */
  readonly indexedStrings = { endingUs: Number.NEGATIVE_INFINITY, endedUs: Number.NEGATIVE_INFINITY };
  onBegin: (call: Call) => void = () => {};
  onChecked: (call: Call, reply: Reply) => void = () => {};
  /** Gets the draft of each executed call, with its keyspace events. */
  onEvents: ((call: Call, draft: Draft) => void) | null = null;
  readonly #options: OracleOptions;
  /** The latest calls that have written, for failure messages. */
  #writers: Call[] = [];

  constructor(options: OracleOptions) {
    this.#options = options;
    this.timeline = new Timeline(options.nowUs);
    this.commitOrder = new CommitOrder(this.timeline, this);
  }

  get lastWriter(): Call | undefined {
    return this.#writers.at(-1);
  }

  /** A draft on the latest state. */
  readonly latest = (): Draft => {
    const { latest } = this.timeline;
    const nowMs = (key: string): number => timeIn(latest, key);
    const wallOffsetMs = (key: string): number => wallOffsetIn(latest, key);
    return new Draft(latest.records, {
      nowMs,
      expiredThroughMs: nowMs,
      wallOffsetMs,
      revision: () => 0,
      chosen: [],
    });
  };

  begin(name: string, request: Request, connection: Connection | null = null): Call {
    const call = new Call(name, request, this.timeline.position, this.#options.nowUs(), connection);
    call.isBeforeUpgrade = this.isBeforeUpgrade;
    if (request.hasMinRevision)
      call.minimum = this.timeline.lastWriteOf(nameOf(request.database, call.keys?.[0] ?? ''));
    this.onBegin(call);
    return call;
  }

  onExecuted(call: Call, moment: Moment): void {
    const { timeline } = this;
    if (call.isOnce && call.executed !== null) return;
    const draft = new Draft(timeline.latest.records, moment);
    if (this.onEvents !== null) draft.events = [];
    const answer = executeAt(call, timeline, draft);
    this.onEvents?.(call, draft);
    const hasChanged = draft.changes.size > 0;
    const changedKey = changedWatch(call, timeline, { position: timeline.position, moment });
    if (refusalOf(call) !== null) this.#fail(call, 'was executed, although it must be refused');
    if (call.hasTakenEffect) this.#fail(call, 'was executed twice');
    if (changedKey !== null) this.#fail(call, `was executed although ${changedKey} had changed`);
    timeline.addRecords(draft.records());
    if (hasTrait(call.request.action, 'flushes-all')) this.#options.onFlushedAll?.();
    call.executed = { position: timeline.position, answer, hasChanged };
    if (call.barred !== null && call.hasTakenEffect) this.#fail(call, `took effect after ${call.barred}`);
    if (hasChanged && this.#writers.push(call) > 2000) this.#writers = this.#writers.slice(1000);
  }

  onDecided(call: Call, moment: Moment): void {
    call.placements.push({ position: this.timeline.position, moment });
  }

  /** The client was told that the call has had no effect, and will have none. */
  onRefused(call: Call, error: string): void {
    call.hasFailed = true;
    call.barred = `it was refused with '${error}'`;
    if (call.hasTakenEffect) this.#fail(call, `took effect, but was refused with '${error}'`);
  }

  /** Whether the shards explain this CROSSSLOT error. */
  mayCrossSlots({ request: { action }, keys }: Call, error: string): boolean {
    const isEvaluated =
      hasScript(action) || (!isWords(action) && (keys === null || hasTrait(action, 'evaluated')));
    // A script that declares no key starts in the first shard.
    const isSpread = this.timeline.shardsOf(isEvaluated ? null : keys).length > 1;
    return isSpread && error.includes('a vector set');
  }

  /** For a read that is answered by now, and may show the state of that time. */
  indexedStringsSince(fromUs: number): Call['indexedStrings'] {
    const { endingUs, endedUs } = this.indexedStrings;
    if (this.#options.nowUs() < endingUs) return 'all';
    return fromUs < endedUs ? 'some' : 'none';
  }

  /** The call's outcome is unknown, and its connection goes on. */
  onUnknown(call: Call): void {
    if ('watch' in call.request.action) call.hasFailed = true;
    if (!call.isOnce) call.connection?.earlier.push(call);
  }

  onAnswer(call: Call, reply: Reply): void {
    const refusal = refusalOf(call);
    if (refusal !== null) {
      this.checked++;
      if (!matches(refusal, reply)) this.#failAnswer(call, reply, [refusal]);
      this.onRefused(call, describe(reply));
      return;
    }
    const connection = call.isRepeated ? null : call.connection;
    call.hasFailed = reply instanceof ErrorReply || (reply === null && 'multi' in call.request.action);
    const floors = this.#floorsOf(call, connection);
    call.end = this.timeline.position;
    call.position = this.#positionOf(call, reply, floors);
    call.barred = 'it was answered';
    if (connection === null) return;
    if (call.isStale) {
      for (const key of call.keys ?? []) connection.stalePositions.set(key, call.position);
      return;
    }
    for (const earlier of connection.earlier)
      if (this.#shardsAfter(earlier, call).length > 0) earlier.barred ??= `the later ${call} was answered`;
    // Forget calls that took effect before this one was sent: later calls see them anyway.
    connection.earlier = connection.earlier.filter(
      (earlier) => earlier.barred === null || positionOf(earlier) > call.start,
    );
    connection.earlier.push(call);
  }

  #positionOf(call: Call, reply: Reply, floors: ReadonlyMap<number, number>): number {
    const { executed } = call;
    this.checked++;
    this.onChecked(call, reply);
    if (reply === null && 'multi' in call.request.action) {
      if (call.hasTakenEffect) this.#fail(call, 'took effect, but EXEC answered null');
      else if (!mayAbort(call, this.timeline))
        this.#fail(call, 'was aborted, but no watched key has changed');
      return call.start;
    }
    // A blocking command that found nothing may have its answer from an earlier entry than the last.
    if (executed !== null && (call.hasTakenEffect || matches(executed.answer, reply))) {
      if (!matches(executed.answer, reply)) this.#failAnswer(call, reply, [executed.answer]);
      else if (executed.position <= Math.max(...floors.values()))
        this.#fail(call, 'took effect before an earlier command of its connection');
      return executed.position;
    }
    const { level } = call.request;
    const ageUs = typeof level === 'number' ? 1000 * (level + 1) * this.#options.ageFactor : 0;
    call.indexedStrings = this.indexedStringsSince(call.startUs - ageUs);
    const explanation = explain(call, reply, this.timeline, floors);
    if (explanation === 'unchecked') this.checked--;
    else if ('position' in explanation) return explanation.position;
    else this.#failAnswer(call, reply, executed === null ? explanation.answers : [executed.answer]);
    return 0;
  }

  /** For each shard of the call, the earliest state that it may see there. */
  #floorsOf(call: Call, connection: Connection | null): Map<number, number> {
    const { level } = call.request;
    let start = call.start;
    if (typeof level === 'number') {
      const aged = this.timeline.positionAt(call.startUs - 1000 * level * this.#options.ageFactor);
      const seen = call.keys?.length === 1 ? connection?.stalePositions.get(call.keys[0]) : 0;
      start = Math.max(aged, seen ?? 0, call.minimum?.position ?? 0);
    }
    const floors = new Map(this.#shardsOf(call).map((first) => [first, start]));
    for (const earlier of call.isStale ? [] : (connection?.earlier ?? []))
      for (const first of this.#shardsAfter(earlier, call))
        floors.set(first, Math.max(floors.get(first) ?? 0, positionOf(earlier)));
    return floors;
  }

  /** The shards of the call in which it must follow an earlier one of its connection. */
  #shardsAfter(earlier: Call, call: Call): number[] {
    if (call.connection?.isToClusterPort !== true) return this.#shardsOf(call);
    const own = this.#shardsOf(earlier);
    return this.#shardsOf(call).filter((first) => own.includes(first));
  }

  /** A script counts with the shards of the keys that it declares, or with all if it declares none. */
  #shardsOf({ keys, request: { action } }: Call): number[] {
    const declared = hasScript(action) ? declaredKeysIn(action) : [];
    return this.timeline.shardsOf(declared.length > 0 ? declared : keys);
  }

  #failAnswer(call: Call, reply: Reply, answers: readonly Expected[]): void {
    const right = [...new Set(answers.map(describe))].slice(0, SHOWN_ANSWERS);
    this.#fail(call, `was answered ${describe(reply)}\nthe model answers ${right.join('\nor ')}`);
  }

  #fail(call: Call, what: string): void {
    const { keys, request } = call;
    const writers = this.#writers.filter(
      (other) => keys === null || other.keys === null || other.keys.some((key) => keys.includes(key)),
    );
    const revisions = (keys ?? []).map(
      (key) =>
        `${key}: ${this.timeline.latest.records.get(nameOf(request.database, key))?.revision ?? 'none'}`,
    );
    const lines = [
      `${call}\n${what}`,
      `it began at position ${call.start}, and now is ${this.timeline.position}; revisions ${revisions.join(', ')}`,
      'the last writes of its keys:',
      ...writers
        .slice(-SHOWN_CALLS)
        .map(
          (other) => `${other.executed?.position}: ${other} -> ${describe(other.executed?.answer ?? null)}`,
        ),
    ];
    this.#options.fail(lines.join('\n'));
  }
}

/** The state that the calls after it on its connection must see. 0 if it has none, or none yet. */
function positionOf(call: Call): number {
  return call.position ?? (call.hasTakenEffect ? (call.executed?.position ?? 0) : 0);
}
