/**
 * Runs one seed of code that is written with callbacks, and returns at once. The code must use only the `disk`, `clock`,
 * `network` and `random` of its environment, and no promises.
 */
import { toError } from '../../src/base/errors.ts';
import { expectFields, expectNumber, seedOf } from './expect.ts';
import type { ClientEnvironment, Lab, LabFaults, MachineEnvironment } from './lab.ts';
import { NO_SETTINGS } from './node_settings.ts';
import { drawScenario } from './scenario.ts';
import { checkFaults } from './settings.ts';
import { LabWorld } from './world.ts';

export interface LabOptions {
  readonly seed: string | number;
  readonly machines: number;
  readonly clients: number;
  /** Starts the service on a machine: at the beginning, and again after each crash. */
  readonly startMachine: (environment: MachineEnvironment) => void;
  readonly startClient: (environment: ClientEnvironment) => void;
  readonly faults: LabFaults;
  /** The durations of the storm and of the calm, in virtual milliseconds. */
  readonly stormMs: number;
  readonly calmMs: number;
  /** Called at the end. Returns a description of the failure, or null. */
  readonly check: () => string | null;
  /** One line per event. */
  readonly onLine?: (line: string) => void;
}

export interface LabResult {
  readonly seed: string;
  /** An exception from the code under test, or the result of `check`. Null if the run passed. */
  readonly failure: string | null;
  readonly events: number;
  readonly crashes: number;
  readonly hash: string;
}

const FIELDS = [
  'seed',
  'machines',
  'clients',
  'startMachine',
  'startClient',
  'faults',
  'stormMs',
  'calmMs',
  'check',
  'onLine',
];
const NEVER_CONNECTED = 'no client ever reached a machine, so the run has tested nothing';

/** @throws RangeError if an option is invalid, because a lab that does nothing would always pass. */
export function runLab(options: LabOptions): LabResult {
  const { machines, clients, stormMs, calmMs, faults, onLine } = options;
  expectFields('the options of runLab', options, FIELDS);
  const seed = seedOf(options.seed);
  expectNumber('machines', machines, 1);
  for (const [name, value] of Object.entries({ clients, stormMs, calmMs })) expectNumber(name, value, 0);
  checkFaults(faults);
  // Promises never settle during this run, so it must not wait for one that `startClient` returns.
  const lab: Lab = {
    startMachine: (context) => void options.startMachine(context),
    startClient: (context) => void options.startClient(context),
  };
  const settings = {
    lab,
    recoveryMs: 0,
    nodes: 0,
    standby: 0,
    shards: 1,
    ofNodes: NO_SETTINGS,
    processes: new Map(),
    machines,
    clients,
    stormMs,
    calmMs,
    thinkMsMax: 1,
    faults,
  };
  let [hasDialled, hasConnected] = [false, false];
  const onEvent = (label: string): void => {
    hasDialled ||= label.startsWith('connect client');
    hasConnected ||= label.startsWith('accept client');
  };
  const world = new LabWorld(settings, drawScenario(settings, seed), { onLine, probe: { onEvent } });
  using _marks = world.marks.listen();
  // No promise has to settle between the events.
  for (const _event of world.run());
  const { thrown, hosts, injector } = world;
  const failure =
    (thrown && `${thrown.host.name}: ${toError(thrown.error).stack}`) ??
    world.failure?.message ??
    options.check() ??
    (hasDialled && !hasConnected ? NEVER_CONNECTED : null);
  return { seed, failure, events: hosts.trace.count, crashes: injector.crashes, hash: hosts.trace.hash() };
}
