/** Shows a lab's faults and operations, as text and for the report. */
import { describeModelOp } from '../check/describe_model_op.ts';
import type { OperationRecord } from '../report/record.ts';
import { printable } from '../report/short_line.ts';
import type { StoryFacts } from '../report/story.ts';
import { byTime, US_PER_MS } from './scenario.ts';
import type { Performed } from './workload.ts';
import type { LabWorld } from './world.ts';

const LINES_MAX = 60;
const PRINTED_LINES_MIN = 10;
const PRINTED_LENGTH_MAX = 160;
const OUTCOMES = { ok: 'ok', fail: 'refused', unknown: 'unknown' } as const;

/** One line for each fault, operation and printed line, up to the end of the run. A long one shows only its last lines. */
export function describeTimeline({ injector, workload, processes }: LabWorld): string {
  const operations = workload.performed.map((performed) => ({
    atUs: performed.startUs,
    endUs: performed.endUs,
    text: describePerformed(performed),
  }));
  const events = [...injector.struck.map((fault) => ({ ...fault, endUs: null })), ...operations];
  const { lines: output } = processes.output;
  // Much output must not hide the few faults of a shrunk run.
  const printed = output
    .slice(-Math.max(PRINTED_LINES_MIN, LINES_MAX - events.length))
    .map(({ atMs, host, text }) => ({
      atUs: Math.round(atMs * 1000),
      endUs: null,
      text: `${host} | ${text.length > PRINTED_LENGTH_MAX ? `${text.slice(0, PRINTED_LENGTH_MAX)}...` : text}`,
    }));
  const lines = [...printed, ...events].sort(byTime).slice(-LINES_MAX);
  const hidden = events.length + output.length - lines.length;
  const ms = (us: number | null): string => (us === null ? '' : (us / 1000).toFixed(1)).padStart(9);
  return [
    ` start ms    end ms`,
    ...(hidden > 0
      ? [`      ... ${hidden} earlier lines${output.length > 0 ? ': see --output and --transcript' : ''}`]
      : []),
    ...lines.map(({ atUs, endUs, text }) => `${ms(atUs)} ${ms(endUs)}  ${printable(text)}`),
  ].join('\n');
}

export function storyFacts({ hosts, injector, workload, evidence }: LabWorld): StoryFacts {
  const lanesOf = (names: readonly string[]): number[] =>
    hosts.all.flatMap(({ name, lane }) => (names.includes(name) ? lane : []));
  const hasStops = injector.struck.some(({ fault }) => fault?.kind === 'stop');
  return {
    faults: injector.struck
      // A process that has done its work is no event of the story, unless SIGTERM has ended it.
      .filter(({ text }) => hasStops || !text.endsWith('exits with code 0'))
      .map(({ atUs, text, fault }) => {
        if (fault?.kind !== 'cut')
          return {
            atUs,
            text,
            lanes: fault === undefined ? [] : lanesOf(['node' in fault ? fault.node : 'operator']),
          };
        const { routes, forMs } = fault;
        const [senders, receivers] = [routes.map(([from]) => from), routes.map(([, to]) => to)];
        const isOneWay = !senders.some((host) => receivers.includes(host));
        if (!isOneWay) return { atUs, text, lanes: lanesOf(senders.filter((_host, at) => at % 2 === 0)) };
        return {
          atUs,
          text,
          lanes: lanesOf(senders),
          stall: { lanes: lanesOf(receivers), untilUs: atUs + forMs * US_PER_MS },
        };
      }),
    operations: workload.performed.map((performed) => ({
      atUs: performed.startUs,
      text: `${describePerformed(performed)}${performed.endUs === null ? '' : ` (until ${(performed.endUs / US_PER_MS).toFixed(1)} ms)`}`,
      isEvidence: evidence.includes(performed.call),
    })),
  };
}

function describePerformed(performed: Performed): string {
  return `client ${performed.planned.client}: ${describeModelOp(performed.call.op)}${endingOf(performed)}`;
}

function endingOf({ call: { result }, text }: Performed): string {
  if (result.type === 'ok') return text === null ? '' : ` -> ${text}`;
  return ` (${result.type === 'fail' ? 'refused' : 'outcome unknown'}: ${text ?? 'still running'})`;
}

export function operationRecords(world: LabWorld): OperationRecord[] {
  const { hosts, workload, evidence } = world;
  const firstLane = hosts.all.findIndex(({ role }) => role === 'client');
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
    isOffending: evidence.includes(call),
  }));
}
