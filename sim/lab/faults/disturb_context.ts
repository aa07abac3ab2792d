/** The faults that a lab's `disturb` causes by hand. */
import { expectNumber, NUMBER_MAX } from '../expect.ts';
import type { Hosts } from '../hosts.ts';
import type { ClientContext, DisturbContext, FailoverCalls } from '../lab.ts';
import type { Cast } from './cast.ts';
import type { Injector } from './injector.ts';
import { type HostFault, type RequestFault, STEPS } from './lab_fault.ts';

const CAUSED_FAULT_MS = 1000;
const DRIFT_PPM_MAX = 499_999;

export interface DisturbParts {
  readonly hosts: Hosts;
  readonly cast: Cast;
  readonly injector: Injector;
}

export function disturbContext(
  context: ClientContext,
  { hosts, cast, injector }: DisturbParts,
): Omit<DisturbContext, keyof FailoverCalls> {
  const namesOf = (...roles: string[]): string[] =>
    hosts.all.flatMap(({ role, name }) => (roles.includes(role) ? name : []));
  const [processes, withFiles] = [namesOf('process'), namesOf('machine', 'process')];
  const withOperator = [...cast.all, 'operator'];
  const known = (call: string, host: string, names = cast.all): string => {
    if (!names.includes(host)) throw new TypeError(`${call} takes one of ${names.join(', ')}, not '${host}'`);
    return host;
  };
  const allKnown = (call: string, given: string | readonly string[]): string[] =>
    [given].flat().map((host) => known(call, host, withOperator));
  const cause = (fault: HostFault | RequestFault, forMs = CAUSED_FAULT_MS): boolean => {
    expectNumber('the duration of a fault', forMs, 0);
    return !context.isOver() && injector.inject({ ...fault, forMs });
  };
  const faults: Omit<DisturbContext, keyof ClientContext | keyof FailoverCalls> = {
    crash: (host, forMs) =>
      cause({ kind: processes.includes(host) ? 'kill' : 'crash', node: known('crash', host) }, forMs),
    cutPower: (host, forMs) =>
      cause({ kind: 'crash', node: known('cutPower', host), shape: 'lose-all' }, forMs),
    pause: (host, forMs) => cause({ kind: 'pause', node: known('pause', host) }, forMs),
    disconnect: (host, forMs) => cause(cast.disconnection(known('disconnect', host)), forMs),
    stop: (host, forMs) => cause({ kind: 'stop', node: known('stop', host, processes) }, forMs),
    partition: (inside, forMs) => cause(cast.partition(allKnown('partition', inside)), forMs),
    hold(senders, receivers, forMs) {
      const routes = allKnown('hold', senders).flatMap((from) =>
        allKnown('hold', receivers).map((to) => [from, to] as const),
      );
      return cause({ kind: 'cut', routes }, forMs);
    },
    delayRequest: (machine, ms) =>
      cause({ kind: 'late', node: known('delayRequest', machine, cast.machines), count: 1 }, ms),
    repeatRequest: (machine, ms) =>
      cause({ kind: 'repeat', node: known('repeatRequest', machine, cast.machines), count: 1 }, ms),
    jumpClock(host, ms, forMs) {
      expectNumber('the jump of a clock', ms, -NUMBER_MAX);
      return cause({ kind: 'wall-jump', node: known('jumpClock', host), ms }, forMs);
    },
    driftClock(host, ppm, forMs) {
      expectNumber('the drift of a clock', ppm, -DRIFT_PPM_MAX, DRIFT_PPM_MAX);
      return cause({ kind: 'drift', node: known('driftClock', host), ppm }, forMs);
    },
    fillDisk: (host, forMs) =>
      cause({ kind: 'disk-full', node: known('fillDisk', host, withFiles), leftBytes: 0 }, forMs),
    failSync: (host) =>
      cause({
        kind: 'disk-error',
        node: known('failSync', host, withFiles),
        operation: 'sync',
        file: 'any',
        after: 1,
        seen: 'at-crash',
      }),
    next(step, host) {
      known('next', step, STEPS);
      const trigger = { host: known('next', host), step, count: 1 };
      return new Promise((resolve) =>
        hosts.triggers.await(trigger, hosts.named('operator').process.guard(resolve)),
      );
    },
  };
  return Object.assign(context, faults);
}
