/**
 * Pairs the events of a Jepsen history into operations. A process has one operation in flight: its `:invoke` is followed by
 * `:ok`, by `:fail` (no effect), by `:info` (unknown outcome), or by nothing.
 *
 * As in Knossos, the order of the events is the order of the file, and `:time` is only shown. But if the times run backwards
 * and no `:index` confirms the file's order, as in the joined logs of several clients, the times decide.
 */
import type { HistoryField } from './history_field.ts';
import { type Placed, placerOf, type Span, type Time, writtenOf } from './history_times.ts';
import { compareExactly, nearestDouble } from './long_number.ts';

export interface JepsenOperation {
  readonly process: number | string;
  /** The name of the function, without its colon: in lower case, and as it was written. */
  readonly f: string;
  readonly writtenF: string;
  readonly outcome: 'ok' | 'fail' | 'unknown';
  readonly invocation: HistoryField;
  /** Null unless the outcome is `ok`. */
  readonly completion: HistoryField | null;
  /** The `:info` that ended it, if any. */
  readonly info: HistoryField | null;
  readonly placed: Placed;
}

interface JepsenEvent {
  readonly at: HistoryField;
  readonly type: 'invoke' | 'ok' | 'fail' | 'info';
  readonly process: number | string;
  /** Its `:index`, or else its position in the file. */
  readonly index: number;
  readonly isIndexed: boolean;
  readonly time: Time | null;
}

interface Pair {
  readonly start: JepsenEvent;
  end: JepsenEvent | null;
}

/** Whether a file's first record is an event of Jepsen's, rather than an operation of our own format. */
export function isJepsenEvent(record: HistoryField): boolean {
  return !record.has('op') && !record.has('call') && record.has('type');
}

/** In the order of their invocations. @throws HistoryFileError */
export function jepsenOperations(records: Iterable<HistoryField>): JepsenOperation[] {
  const events = clientEvents(records);
  const pairs = pairsOf(events);
  const placed = placePairs(events, pairs);
  return pairs.map(({ start, end }, at) => ({
    process: start.process,
    f: plain(functionOf(start)),
    writtenF: functionOf(start),
    outcome: end?.type === 'ok' || end?.type === 'fail' ? end.type : 'unknown',
    invocation: start.at,
    completion: end?.type === 'ok' ? end.at : null,
    info: end?.type === 'info' ? end.at : null,
    placed: placed[at],
  }));
}

function clientEvents(records: Iterable<HistoryField>): JepsenEvent[] {
  const events: JepsenEvent[] = [];
  let position = -1;
  let lastIndex = -1;
  let hasProcesses: boolean | undefined;
  for (const at of records) {
    position++;
    // Elle's histories may leave out `:process`. They then have only one.
    hasProcesses ??= at.has('process');
    const process = hasProcesses || at.has('process') ? at.get('process').process() : 0;
    if (typeof process === 'string' && /^\s*:?nemesis\s*$/i.test(process)) continue;
    const type = at.get('type').oneOf(['invoke', 'ok', 'fail', 'info'] as const);
    // Jepsen writes -1 for an index or a time that it does not know.
    const index = at.optional('index')?.integer() ?? -1;
    const time = at.optional('time')?.time() ?? -1;
    if (index >= 0 && index <= lastIndex) {
      at.get('index').fail(`is ${index} after ${lastIndex}: the file must hold one history, in its order`);
    }
    lastIndex = Math.max(lastIndex, index);
    const isIndexed = index >= 0;
    events.push({
      at,
      type,
      process,
      index: isIndexed ? index : position,
      isIndexed,
      time: nearestDouble(time) === -1 ? null : time,
    });
  }
  // Indexes and positions must not be mixed.
  if (events.every(({ isIndexed }) => isIndexed) || lastIndex < 0) return events;
  return events.map((event, index) => ({ ...event, index }));
}

function pairsOf(events: readonly JepsenEvent[]): Pair[] {
  const pairs: Pair[] = [];
  const inFlight = new Map<number | string, Pair>();
  for (const event of events) {
    const { at, type, process } = event;
    const pair = inFlight.get(process);
    if (type === 'invoke') {
      if (pair !== undefined)
        at.fail(`process ${process} invokes while its operation of ${pair.start.at.where} is in flight`);
      const started = { start: event, end: null };
      pairs.push(started);
      inFlight.set(process, started);
    } else if (pair !== undefined) {
      if (at.has('f') && plain(functionOf(event)) !== plain(functionOf(pair.start))) {
        at.fail(
          `process ${process} completes :${functionOf(event)}, but invoked :${functionOf(pair.start)} in ${pair.start.at.where}`,
        );
      }
      const key = at.optional('key');
      if (key !== null && key.stored() !== pair.start.at.optional('key')?.stored())
        key.refuse(`is not that of its invocation in ${pair.start.at.where}`);
      pair.end = event;
      inFlight.delete(process);
    } else if (type !== 'info') at.fail(`process ${process} completes an operation that it did not invoke`);
  }
  return pairs;
}

/** Elle's histories of transactions may leave out `:f`. */
function functionOf({ at }: JepsenEvent): string {
  return at.optional('f')?.text() ?? 'txn';
}

function plain(name: string): string {
  return name.trim().toLowerCase();
}

function placePairs(events: readonly JepsenEvent[], pairs: readonly Pair[]): Placed[] {
  const spansBy = <T extends Time>(timeOf: (event: JepsenEvent) => T): { call: T; return: T | null }[] =>
    pairs.map(({ start, end }) => ({
      call: timeOf(start),
      return: end === null || end.type === 'info' ? null : timeOf(end),
    }));
  const byIndex = spansBy(({ index }) => index);
  const times = events.flatMap(({ time }) => time ?? []);
  const steps = times.slice(1).map((time, at) => compareExactly(time, times[at]));
  const isInOrder = steps.every((step) => step >= 0) || events.every(({ isIndexed }) => isIndexed);
  const untimed = events.find(({ time }) => time === null);
  if (untimed !== undefined) {
    if (isInOrder) return byIndex;
    untimed.at.fail('has no :time, but the other times run backwards: give every event a :time or an :index');
  }
  const byTime: Span[] = spansBy(({ time }) => time ?? 0);
  // Messages show the times only if these say the same as the order of the file.
  if (steps.every((step) => step > 0))
    return byIndex.map((span, at) => ({
      call: span.call,
      return: span.return,
      written: writtenOf(byTime[at]),
    }));
  if (isInOrder) return byIndex;
  const latest = new Map<number | string, Time>();
  for (const { at, type, process, time } of events) {
    if (time === null || type === 'info') continue;
    if (compareExactly(time, latest.get(process) ?? time) < 0)
      at.get('time').fail(
        type === 'invoke' ? `is before the previous event of process ${process}` : 'is before the invocation',
      );
    latest.set(process, time);
  }
  return byTime.map(placerOf(byTime));
}
