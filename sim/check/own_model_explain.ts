/** Explains why a user's model allows no order of the calls, in words and as a table. */
import { cutShort, showValue } from './canonical.ts';
import { alignColumns } from './describe.ts';
import { describeModelOp } from './describe_model_op.ts';
import type { ModelRunner } from './own_model_runner.ts';
import type { Configuration, DeadEnd } from './own_model_search.ts';
import type { ModelCall } from './own_model_types.ts';

const STATES_SHOWN_MAX = 4;
const CHANGES_SHOWN_MAX = 2;
const RETURNED_SHOWN_MAX = 3;
const OVERLAPPING_SHOWN_MAX = 5;
const UNKNOWN_SHOWN_MAX = 2;

/** Says what was answered, and what the model allowed instead. */
export function describeDeadEnd(
  runner: ModelRunner,
  calls: readonly ModelCall[],
  { culprit, before, fitsEarlier }: DeadEnd,
): string {
  const states = [...new Set(simplestFirst(before).map(({ state }) => state))];
  const allowed = states.slice(0, STATES_SHOWN_MAX).map((state) => {
    const answer = runner.step(state, culprit)?.answer ?? null;
    const verb = answer === null ? 'does not allow it' : `answers ${cutShort(answer)}`;
    return `${verb} in the state ${cutShort(state.text)}`;
  });
  const more = states.length - allowed.length;
  const others = more > 0 ? `; it fits none of ${more} more possible states either` : '';
  const earlier = fitsEarlier ? '. It fits earlier, but then another answer does not' : '';
  const last = returnedBefore(calls, culprit).at(-1);
  const latest = last === undefined ? '' : `. Before it, ${describeCall(last, runner)}`;
  return `${describeCall(culprit, runner)}, but the model ${allowed.join(', and ')}${others}${earlier}${latest}`;
}

function describeCall(call: ModelCall, { processNoun }: ModelRunner): string {
  const [called, returned] = timesOf(call);
  const answer = answerOf(call);
  const asked = `${describeModelOp(call.op)} of ${processNoun} ${call.process} (called at ${called}, returned at ${returned})`;
  return `${asked} ${answer === null ? 'succeeded' : `answered ${answer}`}`;
}

/** The culprit, the last calls that changed the state or returned before it, and some that overlap it; by time of call. */
export function evidenceOf<Op>(
  calls: readonly ModelCall<Op>[],
  { culprit, before }: DeadEnd,
): ModelCall<Op>[] {
  const changes: ModelCall[] = [];
  for (let at = simplestFirst(before)[0]; at.parent !== null && at.last !== null; at = at.parent) {
    if (at.state !== at.parent.state && changes.push(at.last) === CHANGES_SHOWN_MAX) break;
  }
  const earlier = calls
    .filter(({ call }) => call <= (culprit.return ?? call))
    .sort((a, b) => a.call - b.call);
  const others = earlier.filter((call) => call !== culprit);
  const overlapping = others.filter((one) => one.result.type === 'ok' && (one.return ?? 0) >= culprit.call);
  const unknown = others.filter(({ result }) => result.type === 'unknown');
  const shown = new Set([
    culprit,
    ...changes,
    ...returnedBefore(calls, culprit).slice(-RETURNED_SHOWN_MAX),
    ...overlapping.slice(-OVERLAPPING_SHOWN_MAX),
    ...unknown.slice(-UNKNOWN_SHOWN_MAX),
  ]);
  return earlier.filter((call) => shown.has(call));
}

/** One call a line. */
export function formatModelCalls(calls: readonly ModelCall[], culprit: ModelCall | null): string {
  const rows = calls.map((call) => {
    const answer = answerOf(call);
    const notes = [answer === null ? '' : `-> ${answer}`, call === culprit ? '<- cannot be placed' : ''];
    return [...timesOf(call), String(call.process), describeModelOp(call.op), notes.join(' ').trim()];
  });
  return alignColumns([['called', 'returned', 'process', 'operation', 'answer'], ...rows]);
}

/** The answered calls that returned before the culprit was called, by return time. */
function returnedBefore(calls: readonly ModelCall[], culprit: ModelCall): ModelCall[] {
  return calls
    .filter((one) => one.result.type === 'ok' && (one.return ?? 0) < culprit.call)
    .sort((a, b) => (a.return ?? 0) - (b.return ?? 0));
}

function simplestFirst(configurations: readonly Configuration[]): Configuration[] {
  return configurations.toSorted((a, b) => a.usedCount - b.usedCount || a.early.length - b.early.length);
}

export function timesOf(call: ModelCall): [called: string, returned: string] {
  const times = call.written ?? call;
  return [String(times.call), call.result.type === 'unknown' ? 'unknown' : String(times.return)];
}

function answerOf({ result }: ModelCall): string | null {
  return result.type === 'ok' && result.value !== undefined ? showValue(result.value) : null;
}
