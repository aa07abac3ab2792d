/** Says a lab's faults and their ends, as a story tells them. */
import { describeHostFault, type Fault, type Route } from '../../faults/fault.ts';
import type { LabFault, Outage, Step } from './lab_fault.ts';

type Name = (host: string) => string;

const AFTER_STEP: Readonly<Record<Step, string>> = {
  sync: 'in a sync',
  send: 'just after a send',
  delivery: 'just after its message has arrived',
  receive: 'just after a message has reached it',
  mark: 'just after a mark',
};

export function describeAction(fault: Fault<string>, name: Name): string {
  switch (fault.kind) {
    case 'crash':
    case 'kill':
      return `${name(fault.node)} crashes`;
    case 'boot':
      return `${name(fault.node)} starts again`;
    case 'stop':
      return `${name(fault.node)} gets SIGTERM`;
    case 'cut':
    case 'join':
      return describeRoutes(fault.routes, fault.kind, name);
    case 'slow-network':
      return fault.longTailPermille === 0
        ? 'the network is fast again'
        : `${Math.round(fault.longTailPermille / 10)} % of the packets take up to 500 ms`;
    case 'drift': {
      const rate =
        fault.ppm === 0
          ? 'at the right rate again'
          : `${Math.abs(fault.ppm) / 10_000} % ${fault.ppm > 0 ? 'fast' : 'slow'}`;
      return `the clock of ${name(fault.node)} runs ${rate}`;
    }
    case 'wall-jump':
      return `the wall clock of ${name(fault.node)} jumps ${Math.abs(fault.ms)} ms ${fault.ms > 0 ? 'forward' : 'back'}`;
    case 'slow-disk':
      return fault.factor === 1
        ? `the disk of ${name(fault.node)} is fast again`
        : describeHostFault(fault, name);
    case 'disk-error':
      return describeHostFault(fault, name).replace(' of any file', '');
    default:
      return describeHostFault(fault, name);
  }
}

export function describeDamage(how: (Outage & { kind: 'damage' })['how']): string {
  if (how === 'lost-name') return 'vanishes';
  if (how === 'bad-sector') return 'has an unreadable sector';
  return how === 'rot' ? 'has a flipped bit' : 'has a zeroed sector';
}

/** A line of a scenario's schedule. */
export function describePlanned(fault: LabFault): string {
  const { when, forMs } = fault;
  const what =
    fault.kind === 'late' || fault.kind === 'repeat'
      ? `request ${fault.count} from now to ${fault.node} ${fault.kind === 'late' ? 'is late' : 'comes again'}`
      : describeAction(fault as Fault<string>, (host) => host);
  return `${what}${forMs > 0 ? `, for ${forMs} ms` : ''}${when ? `, ${AFTER_STEP[when.step]} (${when.host}, ${when.count})` : ''}`;
}

/** What a story adds to a fault that was aimed at its own host. */
export function describeAim({ when, ...fault }: LabFault): string {
  return when !== undefined && 'node' in fault && fault.node === when.host ? ` ${AFTER_STEP[when.step]}` : '';
}

function describeRoutes(routes: readonly Route<string>[], kind: 'cut' | 'join', name: Name): string {
  const at = (from: string, to: string): number =>
    routes.findIndex((route) => route[0] === from && route[1] === to);
  const both = routes.filter(([from, to], own) => at(to, from) > own);
  const single = routes.filter(([from, to]) => at(to, from) === -1);
  return [
    ...bundle(both, name).map(
      ([these, those]) => `${these} ${kind === 'cut' ? 'cut off from' : 'joined again with'} ${those}`,
    ),
    ...bundle(single, name).map(
      ([from, to]) => `messages from ${from} to ${to} ${kind === 'cut' ? 'are held up' : 'flow again'}`,
    ),
  ].join('; ');
}

/** Joins the senders that have the same receivers. */
function bundle(
  routes: readonly Route<string>[],
  name: Name,
): (readonly [senders: string, receivers: string])[] {
  const senders = [...Map.groupBy(routes, ([from]) => from)];
  const groups = Map.groupBy(senders, ([, own]) => own.map(([, to]) => name(to)).join(', '));
  return [...groups].map(([receivers, same]) => [same.map(([from]) => name(from)).join(', '), receivers]);
}
