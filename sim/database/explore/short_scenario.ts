/**
 * A **short scenario** is a cluster and some tens of steps, each of which begins when the one before has ended. So it holds
 * neither times nor random numbers, and any part of it is a scenario too. A step that does not fit, such as a command that
 * its client cannot send, does nothing. Latencies and torn sectors come from `noise`.
 */
import { describe } from '../model/reply.ts';
import { describeRequest, type Request } from '../model/request.ts';
import type { Words } from '../model/syntax.ts';
import { describeFault, type FaultAction } from '../world/faults/faults.ts';

export interface ShortScenario {
  readonly noise: number;
  readonly setup: Setup;
  readonly steps: readonly Step[];
}

/** Node 1 leads at first. */
export interface Setup {
  readonly nodes: number;
  readonly spares?: number;
  /** The slots at which it is split before the first step. Without this list, no step may split it. */
  readonly splits?: readonly number[];
  /** The flags of `notify-keyspace-events`. */
  readonly events?: string;
  /** The earlier peer revision that the nodes have until the first `heal`. */
  readonly revision?: number;
  /** The log begins after this index, as if the cluster were old. */
  readonly lastIndex?: number;
  /** Names of `SETTINGS`. */
  readonly settings?: readonly string[];
  /** The sizes whose names begin like this are tiny (`src/base/sizes.ts`). */
  readonly tiny?: readonly string[];
  /** The chance of rare paths, in thousandths (`src/base/rare.ts`). */
  readonly maybes?: Readonly<Record<string, number>>;
}

export const CLIENT_ACTS = ['leave', 'half-close', 'stall', 'read'] as const;

/**
 * At a sync, the disk is the receiver, and a fault of a connection does nothing. `late` lasts long enough for an election, and
 * `overdue` until the sender has repeated its request. `slow` lasts only long enough for later packets and syncs to overtake this
 * one. With `late fin` the connection's client sees it break at once, and the packet still arrives, long after the client has
 * repeated it.
 *
 * `all overdue` hits all links between nodes, and `callers silence` those from the proxy and the drivers to the receiver.
 */
export const MISHAPS = [
  'late',
  'overdue',
  'all overdue',
  'overdue, then silence',
  'slow',
  'fin',
  'late fin',
  'reset',
  'silence',
  'callers silence',
  'sender crashes',
  'receiver crashes',
  'receiver restarts',
  'receiver pauses',
] as const;
export type Mishap = (typeof MISHAPS)[number];

/** A client's name ends with its way in: `a@2` for node 2, `a@2:cluster`, `a@2:sentinel`, `a@proxy` or `a@driver`. */
export type Step =
  /** One pipeline. With `overlapUs` the next step begins after that time, and does not wait for the answers. */
  | { readonly client: string; readonly send: readonly Request[]; readonly overlapUs?: number }
  /** A command that is about the connection or the cluster, or a tool's work: see `talks`. */
  | { readonly client: string; readonly say: Words }
  /** One pipeline of any commands, on a new connection. A plain node judges it instead of the oracle: see `checks/plain_replies.ts`. */
  | { readonly client: string; readonly ask: readonly Words[] }
  | { readonly client: string; readonly act: (typeof CLIENT_ACTS)[number] }
  | { readonly waitMs: number }
  | { readonly fault: FaultAction }
  /** Lets so many packets and syncs pass, and hits the next. `calls` are the packets between nodes and the proxy or a driver. */
  | { readonly mishap: Mishap; readonly after: number; readonly among?: 'calls' }
  /** Runs until this many packets and syncs have happened. */
  | { readonly pass: number }
  /** Runs until a node reaches this coverage mark, for some seconds at most. */
  | { readonly until: string }
  /** The faults last. If a majority is left, it must finish its work and serve: see `checks/majority.ts`. */
  | { readonly serve: true }
  /** Heals, and replaces the cluster with one that is restored from its backup. */
  | { readonly restore: true }
  /** Ends all faults, and waits until the cluster has recovered. With `faults`, its links and clients may still be recovering. */
  | { readonly heal: true | 'faults' };

export interface Entrance {
  readonly way: 'node' | 'cluster' | 'sentinel' | 'proxy' | 'driver';
  /** 0 for the proxy and a driver. */
  readonly node: number;
}

export const CLIENT_NAME = /^\w+@(?:(proxy|driver)|([1-9])(?::(cluster|sentinel))?)$/;

export function entranceOf(client: string): Entrance {
  const [, outside, node = 0, port = 'node'] = CLIENT_NAME.exec(client) ?? [];
  return { way: (outside ?? port) as Entrance['way'], node: Number(node) };
}

export function describeStep(step: Step): string {
  if ('send' in step) {
    const overlap = step.overlapUs === undefined ? '' : ` (the next step follows after ${step.overlapUs} us)`;
    return `${step.client} sends ${step.send.map(describeRequest).join('\n    and ')}${overlap}`;
  }
  if ('say' in step) return `${step.client} says ${step.say.join(' ')}`;
  if ('ask' in step) return `${step.client} asks ${step.ask.map(describe).join('\n    and ')}`;
  if ('restore' in step) return 'the cluster is restored from a backup';
  if ('act' in step) return `${step.client}: ${step.act}`;
  if ('waitMs' in step) return `${step.waitMs} ms pass`;
  if ('fault' in step) return describeFault(step.fault);
  if ('pass' in step) return `${step.pass} packets and syncs pass`;
  if ('until' in step) return `time passes until ${step.until}`;
  if ('serve' in step) return 'a majority must serve';
  return 'mishap' in step
    ? `after ${step.after} packets ${step.among ? 'of calls' : 'and syncs'}: ${step.mishap}`
    : 'all faults heal';
}

export function describeShortScenario({ setup, steps }: ShortScenario): string {
  return [JSON.stringify(setup), ...steps.map(describeStep)].join('\n');
}
