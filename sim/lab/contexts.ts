/** Builds the objects that a lab's functions receive. */

import type { Cluster } from '../../src/client/driver/cluster.ts';
import type { Disk } from '../../src/io/disk.ts';
import { sleep, urlOf } from './cluster.ts';
import { NoAnswer, Refused } from './errors.ts';
import { hostNames } from './faults/cast.ts';
import type { Environment } from './hosts.ts';
import type { AsyncServices, ClientContext, MachineContext } from './lab.ts';
import { ask, type Exchange, serve } from './messages.ts';
import { SavedState, type SavingMachine } from './saved_state.ts';

/** What a host can reach. */
export interface Topology {
  readonly nodes: number;
  readonly standby: number;
  readonly machines: number;
  readonly exchange: Exchange;
}

/** A client's connections. Each is null if the lab has no such cluster. */
export type Drivers = Readonly<Record<'db' | 'standbyDb', Cluster | null>>;

const NEEDS_NODES = 'an EnvelopeDB cluster: give the lab `nodes: 3`';
const NEEDS_STANDBY = 'a standby: give the lab `standby: 1`';

export function machineContext(
  environment: Environment,
  topology: Topology,
  disk: Disk,
  owner: SavingMachine,
): MachineContext {
  const state = new SavedState(disk, owner);
  return Object.assign(asyncServices(environment, topology), {
    disk,
    save: (value: unknown) => state.save(value),
    load: <Value>() => state.load() as Value | undefined,
    serve: <Message>(handler: (message: Message) => unknown) => serve(environment, handler, owner.onError),
  });
}

export function clientContext(
  environment: Environment,
  topology: Topology,
  { db, standbyDb }: Drivers,
  run: Pick<ClientContext, 'nowUs' | 'isOver' | 'succeeded' | 'output' | 'printed' | 'fetch' | 'sql'>,
): ClientContext {
  const context = Object.assign(asyncServices(environment, topology), run);
  return withMember(withMember(context, 'db', db, NEEDS_NODES), 'standbyDb', standbyDb, NEEDS_STANDBY);
}

function asyncServices(
  environment: Environment,
  { nodes, standby, machines, exchange }: Topology,
): Environment & AsyncServices {
  const names = hostNames('machine', machines);
  const services: Environment & Omit<AsyncServices, 'url' | 'standbyUrl'> = {
    ...environment,
    sleep: (ms) => sleep(environment, ms),
    ask: (machine, message, timeoutMs) => {
      // The network would treat a misspelt name as a machine that is down.
      if (!names.includes(machine))
        throw new TypeError(
          `ask takes a machine's name (${names.join(', ') || 'there are none'}), not '${machine}'`,
        );
      return ask({ clock: environment.clock, exchange }, machine, message, timeoutMs);
    },
    giveUp: (why = 'gave up') => {
      throw new NoAnswer(why);
    },
    refuse: (why = 'refused') => {
      throw new Refused(why);
    },
  };
  const withUrl = withMember(services, 'url', nodes === 0 ? null : urlOf('node', nodes), NEEDS_NODES);
  return withMember(withUrl, 'standbyUrl', standby === 0 ? null : urlOf('standby', standby), NEEDS_STANDBY);
}

/** Without a value the property throws. It is then not enumerable, so that the context can still be spread. */
function withMember<T extends object, Name extends string, Value>(
  context: T,
  name: Name,
  value: Value | null,
  needs: string,
): T & Record<Name, Value> {
  const get = (): never => {
    throw new TypeError(`${name} needs ${needs}`);
  };
  const property = value === null ? { get } : { value, enumerable: true };
  return Object.defineProperty(context, name, property) as T & Record<Name, Value>;
}
