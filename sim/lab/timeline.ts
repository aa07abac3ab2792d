/** Shows a lab's faults and operations, as text and for the report. */
import { describeModelOp } from '../check/describe_model_op.ts';
import type { OperationRecord } from '../report/record.ts';
import { byTime } from './scenario.ts';
import type { Performed } from './workload.ts';
import type { LabWorld } from './world.ts';

const LINES_MAX = 60;
/** A failed check names no operations. If there are this few, all of them are its evidence. */
const FEW_OPERATIONS = 8;
const OUTCOMES = { ok: 'ok', fail: 'refused', unknown: 'unknown' } as const;

/** One line for each fault and operation, up to the end of the run. A long one shows only its last lines. */
export function describeTimeline({ hosts, workload }: LabWorld): string {
  const operations = workload.performed.map((performed) => ({
    atUs: performed.startUs,
    endUs: performed.endUs,
    text: `client ${performed.planned.client}: ${describeModelOp(performed.call.op)}${endingOf(performed)}`,
  }));
  const lines = [...hosts.struck.map((fault) => ({ ...fault, endUs: null })), ...operations].sort(byTime);
  const ms = (us: number | null): string => (us === null ? '' : (us / 1000).toFixed(1)).padStart(9);
  return [
    ` start ms    end ms`,
    ...(lines.length > LINES_MAX ? [`      ... ${lines.length - LINES_MAX} earlier lines`] : []),
    ...lines.slice(-LINES_MAX).map(({ atUs, endUs, text }) => `${ms(atUs)} ${ms(endUs)}  ${text}`),
  ].join('\n');
}

function endingOf({ call: { result }, text }: Performed): string {
  if (result.type === 'ok') return text === null ? '' : ` -> ${text}`;
  return ` (${result.type === 'fail' ? 'refused' : 'outcome unknown'}: ${text ?? 'still running'})`;
}

export function operationRecords(world: LabWorld): OperationRecord[] {
  const { hosts, workload, evidence, failure } = world;
  const firstLane = hosts.all.findIndex(({ role }) => role === 'client');
  const isAllEvidence =
    failure !== null && evidence.length === 0 && workload.performed.length <= FEW_OPERATIONS;
  return workload.performed.map(({ planned, call, startUs, endUs, text }) => ({
    lane: firstLane + planned.client - 1,
    node: null,
    key: '',
    isWrite: true,
    text: describeModelOp(call.op),
    answer: text,
    invokedUs: startUs,
    endUs: endUs ?? world.nowUs,
    outcome: OUTCOMES[call.result.type],
    isOffending: isAllEvidence || evidence.includes(call),
  }));
}
