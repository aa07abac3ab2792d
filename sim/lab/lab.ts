/**
 * A lab runs your own code in the simulator: an application against EnvelopeDB nodes, your own servers, or both. This file has
 * the types that its author sees. docs/lab.md is the manual.
 */
import type { Cluster } from '../../src/client/driver/cluster.ts';
import type { Clock } from '../../src/io/clock.ts';
import type { Disk } from '../../src/io/disk.ts';
import type { Network } from '../../src/io/network.ts';
import type { Random } from '../../src/io/random.ts';
import type { Model, ModelCall } from '../check/own_model.ts';

/** The services available to a machine or a client. They stop working when its process crashes. */
export interface LabEnvironment {
  /** The host name: `machine1`, `machine2` and so on, or `client1` and so on. */
  readonly name: string;
  /** The host's own clock. It shows the true time, unless `faults` make it drift or jump. */
  readonly clock: Clock;
  readonly network: Network;
  readonly random: Random;
}

export interface MachineEnvironment extends LabEnvironment {
  readonly disk: Disk;
}

export interface ClientEnvironment extends LabEnvironment {
  /** The global virtual time in microseconds. Use it to record histories. */
  readonly nowUs: () => number;
  /** True once the storm is over. Clients should then send no new requests. */
  readonly isOver: () => boolean;
}

export interface LabRandom extends Random {
  /** An integer, low <= n <= high. */
  between(low: number, high: number): number;
  pick<T>(items: readonly T[]): T;
}

/** What `async` code gets, on machines and clients alike. */
export interface AsyncServices {
  readonly random: LabRandom;
  /** Replaces `setTimeout`. */
  readonly sleep: (ms: number) => Promise<void>;
  /** Sends JSON to a machine that has called `serve`, and returns its answer. It throws if none comes in time: 1 s by default. */
  readonly ask: <Answer = unknown>(machine: string, message: unknown, timeoutMs?: number) => Promise<Answer>;
  /** Throws an error which says that the operation, or the request being served, has had no effect. */
  readonly refuse: (why?: string) => never;
  /** Throws an error which says that it may or may not have had an effect. */
  readonly giveUp: (why?: string) => never;
  /** The address of the lab's nodes, for `connect(url, { seams: context })`. Reading it throws if there are none. */
  readonly url: string;
  /** The same for the lab's standby. */
  readonly standbyUrl: string;
}

export interface MachineContext extends Omit<MachineEnvironment, 'random'>, AsyncServices {
  /** Answers the requests of `ask`. */
  readonly serve: <Message>(handler: (message: Message) => unknown) => void;
  /** Makes one JSON value durable on the machine's disk. If the machine crashes before it resolves, the old value may remain. */
  readonly save: (value: unknown) => Promise<void>;
  /** The value that was saved last, or undefined. After disk damage it may throw, or return a wrong value. */
  readonly load: <Value = unknown>() => Value | undefined;
}

export interface ClientContext extends Omit<ClientEnvironment, 'random'>, AsyncServices {
  /** The TypeScript driver, connected to the lab's nodes. Reading it throws if there are none. */
  readonly db: Cluster;
  /** The same for the lab's standby. It only reads until the promotion. */
  readonly standbyDb: Cluster;
  /** Queries the lab's `postgres`, and returns the rows of the last statement. Without values, the text may have several. */
  readonly sql: <Row = Record<string, unknown>>(text: string, values?: readonly unknown[]) => Promise<Row[]>;
  /** `startClient` calls this after each successful request. A run in which nothing succeeded fails. */
  readonly succeeded: () => void;
  /** All lines that the lab's processes and machines have printed so far. */
  readonly output: readonly OutputLine[];
  /** Waits for the next line that a process prints, and that contains the text or matches the expression. */
  readonly printed: (pattern: string | RegExp) => Promise<OutputLine>;
  /** Sends an HTTP request to a process. It throws unless the whole answer comes in time: 5 s by default. */
  readonly fetch: (
    url: string | URL,
    init?: Omit<RequestInit, 'signal'> & { readonly timeoutMs?: number },
  ) => Promise<Response>;
}

export interface OutputLine {
  /** The true virtual time. */
  readonly atMs: number;
  /** Such as `worker1`. */
  readonly host: string;
  readonly stream: 'stdout' | 'stderr';
  readonly text: string;
}

/** Strikes a host, such as `worker1` or `node2`, for 1 s by default. Returns false if it is already down or paused, or the storm is over. */
export type CauseFault = (host: string, forMs?: number) => boolean;

export interface PromoteOptions {
  /** The tool's `--primary-is-lost`. Default: whether `losePrimary` was called. In the calm it is always false. */
  readonly primaryIsLost?: boolean;
}

/** These need a lab with `standby`. */
export interface FailoverCalls {
  /** All nodes crash, and stay down until the storm ends. Returns false if they are lost already, or the storm is over. */
  readonly losePrimary: () => boolean;
  /** Runs `envelopedb promote`, again and again until the standby takes writes. */
  readonly promote: (options?: PromoteOptions) => Promise<void>;
}

export interface DisturbContext extends ClientContext, FailoverCalls {
  readonly crash: CauseFault;
  /** Like `crash`, but a machine or node loses all that is not synced, and the host of a process may lose its unsynced files. */
  readonly cutPower: CauseFault;
  readonly pause: CauseFault;
  readonly disconnect: CauseFault;
  /** Sends SIGTERM to a process. It starts again `forMs` after it has ended. */
  readonly stop: CauseFault;
  /** Cuts these hosts off from the other machines and nodes, including the standby's. */
  readonly partition: (hosts: string | readonly string[], forMs?: number) => boolean;
  /** Holds up the messages in one direction. The lab's own calls come from the host `operator`. */
  readonly hold: (
    from: string | readonly string[],
    to: string | readonly string[],
    forMs?: number,
  ) => boolean;
  /** The next request of `ask` to this machine arrives that much later. */
  readonly delayRequest: CauseFault;
  /** It arrives a second time, that much later. */
  readonly repeatRequest: CauseFault;
  /** Moves the host's wall clock, and sets it right again after `forMs`. */
  readonly jumpClock: (host: string, byMs: number, forMs?: number) => boolean;
  /** Makes its clock fast by so many parts per million, or slow if that is negative. */
  readonly driftClock: (host: string, ppm: number, forMs?: number) => boolean;
  readonly fillDisk: CauseFault;
  /** Its next sync fails. */
  readonly failSync: (host: string) => boolean;
  /** Waits until the host begins a sync, sends a packet, has one delivered, receives one, or reaches a mark. */
  readonly next: (step: 'sync' | 'send' | 'delivery' | 'receive' | 'mark', host: string) => Promise<void>;
}

/** A Node program, which runs unchanged. docs/processes.md is the manual. */
export interface LabProcess {
  /** Its entry file. A relative path starts at the lab's file. */
  readonly file: string | URL;
  /** How many run, each on a host of its own. Default: 1. */
  readonly count?: number;
  readonly args?: readonly (string | number)[];
  readonly env?: Readonly<Record<string, string | number | undefined>>;
  /** Files that this process loads instead of modules, by the name of a package or a built-in module, or by a path. */
  readonly modules?: Readonly<Record<string, string | URL>>;
  /** With `after-faults`, the default, an uncaught error or an exit code other than 0 fails the run. */
  readonly restart?: 'after-faults' | 'on-failure' | 'always';
  /** It is killed this long after SIGTERM. Default: 10000. */
  readonly graceMs?: number;
  /** The outside services whose connections its first server gets, such as `https://api.example.com`. */
  readonly standsInFor?: string | readonly string[];
  /** False spares it the random faults, as for a stand-in of another service. */
  readonly faults?: boolean;
}

export interface CheckContext<Op> extends ClientContext {
  /** The operations that were performed, in the order of their start. Times are in milliseconds. */
  readonly calls: readonly ModelCall<Op>[];
}

export interface DrawContext {
  readonly random: LabRandom;
  /** The client that will perform the operation, from 1. */
  readonly client: number;
  /** The number of operations drawn for that client so far. */
  readonly count: number;
}

/** The mean time between faults of each kind, in virtual milliseconds. 0 disables that kind. */
export interface LabFaults {
  /** With `drawn`, each seed draws the fields that are omitted here. Default: `off`. */
  readonly others?: 'drawn' | 'off';
  /** A machine or node loses power, and may lose unsynced data. */
  readonly crashEveryMs?: number;
  /** A host crashes, pauses or is cut off right after one of its steps, such as a reply or the start of a sync. */
  readonly aimedEveryMs?: number;
  /** All machines and nodes crash at once. */
  readonly blackoutEveryMs?: number;
  /** One crashes several times in a row. */
  readonly restartStormEveryMs?: number;
  /** The process of a machine or node stops. */
  readonly pauseEveryMs?: number;
  /** Two groups of machines and nodes cannot reach each other. */
  readonly partitionEveryMs?: number;
  /** The same in one direction only. */
  readonly oneWayEveryMs?: number;
  /** The links between some pairs of hosts are cut. */
  readonly partialEveryMs?: number;
  /** The link between two machines or nodes is cut again and again. */
  readonly flappingEveryMs?: number;
  /** The connections between two hosts break. */
  readonly resetEveryMs?: number;
  /** Many packets take up to 500 ms. */
  readonly slowNetworkEveryMs?: number;
  /** A request of `ask` arrives up to 2 s late, so later ones overtake it. */
  readonly lateEveryMs?: number;
  /** It arrives a second time, up to 2 s later. */
  readonly repeatEveryMs?: number;
  /** A client's connections break, and it can reach nobody. */
  readonly disconnectEveryMs?: number;
  /** A client's process dies, perhaps in the middle of an operation. */
  readonly clientCrashEveryMs?: number;
  /** What one host sends to some others is held up, for at most 300 ms. */
  readonly stallEveryMs?: number;
  /** A client's process stops, perhaps in the middle of an operation. Its clock goes on. */
  readonly clientPauseEveryMs?: number;
  /** One of the lab's `processes` is killed between two callbacks. */
  readonly processCrashEveryMs?: number;
  /** The share of those crashes in which the process's host loses power, and may lose unsynced files. Default: 50. */
  readonly powerLossPercent?: number;
  readonly processPauseEveryMs?: number;
  /** It gets SIGTERM, and starts again after it has ended. */
  readonly processStopEveryMs?: number;
  /** Its connections break, and it can reach no other host. */
  readonly processDisconnectEveryMs?: number;
  /** A host's clock and timers run fast or slow, by up to `clockDriftPpmMax` parts per million (default 100000). */
  readonly clockDriftEveryMs?: number;
  readonly clockDriftPpmMax?: number;
  /** A host's wall clock jumps forward or back by up to `clockJumpMsMax` (default 10000). It is set right when the fault ends. */
  readonly clockJumpEveryMs?: number;
  readonly clockJumpMsMax?: number;
  /** The syncs of a machine or node take 10 or 100 times as long. */
  readonly slowDiskEveryMs?: number;
  /** The disk of a machine or process is full. */
  readonly diskFullEveryMs?: number;
  /** An append of a machine fails, after it has written any part. */
  readonly failedWriteEveryMs?: number;
  /** A sync of a machine or process fails, and its data is lost. */
  readonly failedSyncEveryMs?: number;
  /** A machine's file is damaged for good: a bit flips, a sector is zeroed or unreadable, or the file vanishes. */
  readonly diskDamageEveryMs?: number;
  /** The longest duration of a fault, except for held messages. Default: 2000. */
  readonly outageMsMax?: number;
  /** The maximum network latency and sync duration, in milliseconds. The defaults are 5 and 3. */
  readonly networkDelayMsMax?: number;
  readonly syncMsMax?: number;
}

/** As in a node's configuration file: `'log-bytes': '1MiB'`, `logBytes: '1MiB'` and `log: { bytes: '1MiB' }` say the same. */
export interface LabNodeSettings {
  readonly [name: string]: string | number | readonly string[] | LabNodeSettings | undefined;
}

/** What makes two runs of a seed differ. */
export type Nondeterminism = 'time' | 'randomness' | 'io';

/** Every function may be `async`. An error that faults do not explain fails the run. */
export interface Lab<Op = unknown> {
  /** The number of EnvelopeDB nodes. */
  readonly nodes?: number;
  /** The number of nodes of a standby, which follows the cluster. */
  readonly standby?: number;
  /** The cluster is split into this many before the setup. */
  readonly shards?: number;
  /** The server's settings, for all nodes, and `notify-keyspace-events`. */
  readonly settings?: LabNodeSettings;
  /** Node programs by name, each as its entry file or with options. They start after the setup. */
  readonly processes?: Readonly<Record<string, string | URL | LabProcess>>;
  /** Runs `envelopedb proxy` beside each process, on port 6379. */
  readonly proxy?: boolean;
  /** Adds a PostgreSQL host, which processes find in `DATABASE_URL`. It needs the package `@electric-sql/pglite`. */
  readonly postgres?: boolean | { readonly faults?: boolean };
  /** The number of your own servers. */
  readonly machines?: number;
  /** Starts the service on a machine: at the beginning, and again after each crash. */
  startMachine?(context: MachineContext): unknown;
  /** Default: 3. */
  readonly clients?: number;
  /** Runs once, before any fault or operation. */
  setup?(context: ClientContext): unknown;
  /** Returns a random operation, as JSON. Operations are saved with a scenario, and dropped when it is shrunk. */
  draw?(context: DrawContext): Op;
  /** Executes one operation, and returns its answer. Each client performs one at a time. */
  perform?(op: Op, context: ClientContext): unknown;
  /** Replaces `draw` and `perform` by a client's own loop. Its requests cannot be shrunk. */
  startClient?(context: ClientContext): unknown;
  /** The answers of `perform` must be linearizable for this model. */
  readonly model?: Model<unknown, Op>;
  /** Starts with the storm, and causes faults of its own. */
  disturb?(context: DisturbContext): unknown;
  /** Like `check`, but runs after every event from the storm on, or every 100 ms if it is `async`, and at the end. Errors that faults explain are ignored until then. */
  always?(context: ClientContext): unknown;
  /** Runs before `check`, and is repeated until it returns true, for up to `recoveryMs`. */
  eventually?(context: CheckContext<Op>): unknown;
  /** Runs when all faults are healed and all operations have ended. It fails the run by throwing, or by returning anything but nothing or true. */
  check?(context: CheckContext<Op>): unknown;
  /** Default: each seed draws its own mix and rates, of all kinds but disk damage. */
  readonly faults?: LabFaults;
  /** The virtual time with faults, and then without. Defaults: 5000 and 2000. */
  readonly stormMs?: number;
  readonly calmMs?: number;
  /** This long after the faults, operations must be answered again. 0 turns that off. Default: 10000. */
  readonly recoveryMs?: number;
  /** The longest time between the starts of two operations of a client. Default: 300. */
  readonly thinkMsMax?: number;
  /** These are not reported, as for a logger that reads the time. The run must not depend on them. */
  readonly tolerate?: readonly Nondeterminism[];
}

/** The default export of a lab's file. A function is called for each run, so that runs share no state. */
export type LabSource<Op = unknown> = Lab<Op> | (() => Lab<Op>);
