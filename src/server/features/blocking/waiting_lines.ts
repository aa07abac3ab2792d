/**
 * Orders the blocked clients of all nodes that take what they wait for, as BLPOP and XREADGROUP do. A group's leader keeps a line for
 * each awaited key. When a write of the key is applied, it tries the waiters on a draft, oldest first (`kv/transactions/readiness.ts`), and calls
 * those that would get something. Meanwhile `waiter_gate.ts` holds back the writes that could take their elements.
 *
 * The leader never pops for a client. The client's node answers a call with an ordinary write, so a dead node takes nothing, and
 * a sleeping client's outcome is never unknown. Lines only decide order: they are not replicated, and nodes join a new leader's again.
 */

import { addTo } from '../../../base/add_to.ts';
import { toError } from '../../../base/errors.ts';
import { rarely } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { hasKey } from '../../../codec/slots.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { keysOf } from '../../../kv/operations/operation.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import { lentStoreKey } from '../../../kv/records/key_space.ts';
import { itemsOf } from '../../../kv/requests/division.ts';
import { bytesOfFields, type OfKey, type PointRead } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { partsByKey } from '../../../kv/transactions/readiness.ts';
import type { Index, Term } from '../../../log/entry.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { awaitedKeys, waitsWhileMissing } from '../../cluster/shards/key_effects.ts';
import { Line, type Place } from './line.ts';
import type { LineMessage } from './line_messages.ts';
import { CHECKED_BYTES, CHECKED_WAITERS, readinessOf, TURN_MS } from './readiness_check.ts';

/** A node that does not answer a call within this time is passed over until it is heard again. */
export const CALL_MS = 250;
/** A place is dropped unless its node renews it. */
const LAPSE_MS = 5000;
const SWEEP_MS = 50;
/** A waiter with more keys is tried on a line's own key first. Trying all its keys in each of its lines would cost their square. */
const FEW_KEYS = size('few-awaited-keys', 8, 1);

export interface WaitingLinesOptions {
  readonly clock: Clock;
  readonly hosted: HostedGroup;
  readonly send: (to: NodeId, message: LineMessage) => void;
  readonly onFailure: (error: Error) => void;
}

/** One pass over a line, in pages. */
interface Check {
  readonly line: Line;
  readonly places: readonly Place[];
  readonly appliedIndex: Index;
  next: number;
}

export class WaitingLines {
  /** The number of the latest call. */
  lastCall = 0;
  /** Called after each round of checks. */
  onReviewed: () => void = () => {};
  /** Called when a call ends without a pop of this group, so that its element goes to another waiter. */
  onCallMissed: (line: Line) => void = () => {};
  /** The places whose announced attempt has not arrived. */
  readonly coming = new Set<Place>();
  readonly #options: WaitingLinesOptions;
  readonly #lines = new Map<string, Line>();
  /** By node and ticket. */
  readonly #places = new Map<string, Place>();
  readonly #called = new Set<Place>();
  /** The lines that need a check, now or once their added entry is applied. */
  readonly #due = new Set<Line>();
  /** The places that have joined or been renewed, and have yet to be tried. */
  readonly #joined = new Set<Place>();
  readonly #silent = new Set<NodeId>();
  #term: Term = 0;
  #isPlanned = false;
  #sweep: Timer | null = null;
  #lapseAtMs = 0;

  constructor(options: WaitingLinesOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#lines.size === 0;
  }

  /** No key is reserved. It may say false although none is. */
  get isCalm(): boolean {
    return this.#due.size + this.#called.size === 0;
  }

  /** The line of the key, if it has one. Null stands for all keys. */
  of(key: OfKey | null): Iterable<Line> {
    if (key === null) return this.#lines.values();
    const line = this.#lines.get(lineName(key));
    return line === undefined ? [] : [line];
  }

  spansShards({ request }: Place): boolean {
    const { shard } = this.#options.hosted.stateMachine;
    return shard !== null && keysOf(request).some(({ key }) => !hasKey(shard, key));
  }

  onMessage(node: NodeId, message: LineMessage): void {
    if (this.#silent.delete(node)) for (const line of this.#lines.values()) this.#markStale(line);
    const place = this.#places.get(`${node} ${message.ticket}`);
    if (message.type === 'join') this.#join(place ?? this.#add(node, message));
    else if (place === undefined) return;
    else if (message.type === 'leave') this.#remove(place);
    else {
      place.isComing = true;
      this.coming.add(place);
    }
    this.planReview();
  }

  onAdding(line: Line, index: Index): void {
    line.addedIndex = index;
    this.#due.add(line);
  }

  onAttempt(place: Place, index: Index): void {
    if (!place.isComing) return;
    if (place.call === 0) this.#markCalled(place);
    place.attemptIndex = index;
    this.planReview();
  }

  /** Call it after each turn of the replica. */
  onApplied(): void {
    if (this.isEmpty) return;
    const { replica, log } = this.#options.hosted;
    if (replica.isLeader && replica.raft.term !== this.#term) {
      // The entries of other leaders may add to any key.
      this.#term = replica.raft.term;
      for (const line of this.#lines.values()) this.onAdding(line, log.lastIndex);
    }
    if (this.#due.size > 0) this.planReview();
  }

  planReview(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#later(this.#review);
  }

  stop(): void {
    for (const place of this.#places.values()) this.#remove(place);
    this.#sweep?.cancel();
  }

  #add(node: NodeId, { ticket, request, ageMs }: LineMessage & { type: 'join' }): Place {
    const { clock, hosted } = this.#options;
    const { stateMachine, log } = hosted;
    const keys = awaitedKeys(request);
    const parts = keys.length > FEW_KEYS.value ? partsByKey(request) : null;
    const place: Place = {
      node,
      ticket,
      request,
      requestBytes: bytesOfFields(request),
      sinceMs: clock.monotonicMs() - ageMs,
      lines: [],
      parts: parts && new Map(),
      lapsesAtMs: 0,
      call: 0,
      calledAtMs: 0,
      isComing: false,
      attemptIndex: null,
    };
    for (const [at, key] of keys.entries()) {
      if (!hasKey(stateMachine.shard, key.key)) continue;
      const name = lineName(key);
      const line = this.#lines.get(name) ?? new Line(name, key, log.lastIndex);
      this.#lines.set(name, line);
      if (parts !== null && place.parts !== null) addTo(place.parts, line, parts[at]);
      if (line.places.has(place)) continue;
      line.places.add(place);
      place.lines.push(line);
    }
    this.#places.set(`${node} ${ticket}`, place);
    this.#sweep ??= clock.after(SWEEP_MS, this.#onSweepDue);
    return place;
  }

  /** A join that crossed a call only renews the place. */
  #join(place: Place): void {
    place.lapsesAtMs = this.#options.clock.monotonicMs() + LAPSE_MS;
    if (place.isComing) this.#endCall(place);
    this.#joined.add(place);
    for (const line of place.lines) if (line.checkedIndex < line.addedIndex) this.#markStale(line);
  }

  /**
   * Its lines need a check only if it would get something by itself, which an idle worker would not. This also finds what no
   * proposal showed, such as an expired stream.
   */
  #tryAlone(place: Place): void {
    const { stateMachine, replica } = this.#options.hosted;
    const [first] = place.lines;
    this.#joined.delete(place);
    if (first === undefined) return;
    const tryOut = (read: PointRead) => (replica.servesReads ? stateMachine.readAt(read, 0) : null);
    if (waitsWhileMissing(place.request)) {
      const { appliedIndex } = stateMachine;
      if (place.lines.every(({ missingIndex }) => missingIndex === appliedIndex)) return;
      const found = tryOut({ type: 'exists', bucket: first.bucket, keys: place.lines.map(({ key }) => key) });
      if (found?.type === 'count' && found.count === 0) {
        for (const line of place.lines) line.missingIndex = appliedIndex;
        return;
      }
    }
    const result = tryOut(readinessOf(first, [place]));
    const [flag] = result === null ? [] : itemsOf(result);
    if (flag?.type !== 'flag' || flag.value) for (const line of place.lines) this.#markStale(line);
  }

  #remove(place: Place): void {
    this.#endCall(place);
    this.#joined.delete(place);
    this.#places.delete(`${place.node} ${place.ticket}`);
    for (const line of place.lines.splice(0)) {
      line.places.delete(place);
      if (line.places.size > 0) continue;
      this.#lines.delete(line.name);
      this.#due.delete(line);
    }
  }

  #endCall(place: Place): void {
    for (const line of place.call === 0 ? [] : place.lines) {
      line.called.delete(place);
      this.#markStale(line);
      if (place.attemptIndex !== null) continue;
      line.checkedIndex = -1;
      this.onCallMissed(line);
    }
    this.#called.delete(place);
    this.coming.delete(place);
    [place.call, place.isComing, place.attemptIndex] = [0, false, null];
  }

  #markStale(line: Line): void {
    line.isStale = true;
    this.#due.add(line);
  }

  #markCalled(place: Place): void {
    place.call = ++this.lastCall;
    place.calledAtMs = this.#options.clock.monotonicMs();
    this.#called.add(place);
    for (const line of place.lines) line.called.add(place);
  }

  readonly #review = (): void => {
    this.#isPlanned = false;
    const { clock, hosted } = this.#options;
    const { replica } = hosted;
    const endMs = clock.monotonicMs() + TURN_MS;
    const leads = replica.isLeader && !replica.isStopped;
    const hasTime = (): boolean => {
      if (clock.monotonicMs() <= endMs) return true;
      this.planReview();
      return false;
    };
    for (const place of leads ? this.#joined : []) {
      if (!hasTime()) break;
      this.#tryAlone(place);
    }
    for (const line of leads ? this.#due : []) {
      if (!hasTime()) break;
      if (line.isChecking) continue;
      const { appliedIndex } = replica;
      if (line.isStale || line.checkedIndex < Math.min(appliedIndex, line.addedIndex)) {
        [line.isStale, line.isChecking] = [false, true];
        this.#begin({ line, places: line.oldestFirst(), appliedIndex, next: 0 });
      }
    }
    this.onReviewed();
  };

  /** The attempt of a waiter with many keys may still lock them all, and `#findsNothingIn` cannot read a locked key. */
  #begin(check: Check): void {
    const { stateMachine, router } = this.#options.hosted;
    const { bucket, key } = check.line;
    const isWide = check.places.some(({ parts }) => parts !== null);
    const read: PointRead | null = isWide ? { type: 'exists', bucket, keys: [key] } : null;
    if (read === null || stateMachine.shardRefusal(read) === null) this.#tryPage(check);
    else router.route([read], () => this.#tryPageLater(check));
  }

  #tryPageLater(check: Check): void {
    this.#later(() => {
      this.#tryPage(check);
      this.#review();
    });
  }

  /** Tries the next sleepers, after the called waiters whose pops the store does not show yet. */
  #tryPage(check: Check): void {
    const { line, places } = check;
    const { stateMachine, router, replica } = this.#options.hosted;
    if (!replica.isLeader || replica.isStopped) {
      this.#endCheck(line, -1);
      return;
    }
    const tried = [...line.called].filter(
      ({ attemptIndex }) => attemptIndex === null || attemptIndex > stateMachine.appliedIndex,
    );
    const ahead = tried.length;
    let bytes = tried.reduce((sum, { requestBytes }) => sum + requestBytes, 0);
    while (check.next < places.length && tried.length < CHECKED_WAITERS.value && bytes <= CHECKED_BYTES) {
      const place = places[check.next++];
      if (!this.#isCallable(place) || this.#findsNothingIn(line, place)) continue;
      tried.push(place);
      bytes += place.requestBytes;
    }
    if (tried.length === ahead) {
      // If the called waiters fill a page, the rest of the line stays reserved until one of them leaves.
      this.#endCheck(line, check.next < places.length ? line.checkedIndex : check.appliedIndex);
      return;
    }
    const request = readinessOf(line, tried);
    const result = replica.servesReads ? stateMachine.readAt(request, 0) : null;
    if (result !== null) this.#onTried(check, tried, result);
    else {
      // The key is locked, or the trial takes more than one slice.
      router.route([request], ([answer]) =>
        this.#later(() => {
          this.#onTried(check, tried, answer);
          this.#review();
        }),
      );
    }
  }

  /** If another of its keys has something for it, that key's line calls it. False in case of doubt. */
  #findsNothingIn(line: Line, { parts }: Place): boolean {
    const { stateMachine, replica } = this.#options.hosted;
    const requests = parts?.get(line)?.map((request) => ({ request }));
    if (requests === undefined || !replica.servesReads) return false;
    const result = stateMachine.readAt(readinessOf(line, requests), 0);
    return result?.type === 'list' && result.items.every((flag) => flag.type === 'flag' && !flag.value);
  }

  #onTried(check: Check, tried: readonly Place[], result: Result): void {
    const { hosted, send } = this.#options;
    const flags = itemsOf(result);
    for (const [at, flag] of flags.entries()) {
      const place = tried[at];
      if (flag.type !== 'flag' || !flag.value || !this.#isCallable(place)) continue;
      this.#markCalled(place);
      send(place.node, { type: 'call', group: hosted.group, ticket: place.ticket });
    }
    if (flags.length < tried.length || check.next === check.places.length)
      this.#endCheck(check.line, check.appliedIndex);
    else this.#tryPageLater(check);
  }

  #endCheck(line: Line, checkedIndex: Index): void {
    line.isChecking = false;
    line.checkedIndex = checkedIndex;
    if (!line.isStale && checkedIndex >= line.addedIndex) this.#due.delete(line);
  }

  #isCallable({ call, node, lines }: Place): boolean {
    return call === 0 && lines.length > 0 && !this.#silent.has(node);
  }

  /** After a pause of this process, timers fire before the answers to its calls are read. */
  readonly #onSweepDue = (): void => this.#later(this.#onSweep);

  readonly #onSweep = (): void => {
    const { clock } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const place of this.#called) {
      if (place.attemptIndex !== null || nowMs < place.calledAtMs + CALL_MS) continue;
      rarely('a called client does not come in time');
      // A slow attempt stays called, so that it is not called twice, but it holds up nobody.
      if (place.isComing) place.attemptIndex = this.#options.hosted.log.lastIndex;
      else {
        this.#silent.add(place.node);
        this.#endCall(place);
      }
    }
    if (nowMs >= this.#lapseAtMs) {
      this.#lapseAtMs = nowMs + LAPSE_MS / 5;
      for (const place of this.#places.values()) if (place.lapsesAtMs <= nowMs) this.#remove(place);
    }
    this.#review();
    this.#sweep = this.#places.size === 0 ? null : clock.after(SWEEP_MS, this.#onSweepDue);
  };

  #later(task: () => void): void {
    this.#options.clock.later(() => {
      try {
        task();
      } catch (error) {
        this.#options.onFailure(toError(error));
      }
    });
  }
}

function lineName({ bucket, key }: OfKey): string {
  return nameOf(lentStoreKey(bucket, key, 0, key.length));
}
