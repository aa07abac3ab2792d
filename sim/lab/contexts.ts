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
  readonly machines: number;
  readonly exchange: Exchange;
}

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
  db: Cluster | null,
  run: Pick<ClientContext, 'nowUs' | 'isOver' | 'succeeded' | 'output' | 'printed' | 'fetch' | 'sql'>,
): ClientContext {
  return withNodes(Object.assign(asyncServices(environment, topology), run), 'db', db);
}

function asyncServices(
  environment: Environment,
  { nodes, machines, exchange }: Topology,
): Environment & AsyncServices {
  const names = hostNames('machine', machines);
  const services: Environment & Omit<AsyncServices, 'url'> = {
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
  return withNodes(services, 'url', nodes === 0 ? null : urlOf(nodes));
}

/** Without nodes the property throws. It is then not enumerable, so that the context can still be spread. */
function withNodes<T extends object, Name extends string, Value>(
  context: T,
  name: Name,
  value: Value | null,
): T & Record<Name, Value> {
  const get = (): never => {
    throw new TypeError(`${name} needs an EnvelopeDB cluster: give the lab \`nodes: 3\``);
  };
  const property = value === null ? { get } : { value, enumerable: true };
  return Object.defineProperty(context, name, property) as T & Record<Name, Value>;
}
