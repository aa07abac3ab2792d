/** A standby of a simulated cluster, on machines of the same network, and the tools that promote it. */
import { SimClock } from '../../sim/env/clock.ts';
import { SimDisk } from '../../sim/env/disk.ts';
import type { SimObjectStore } from '../../sim/env/object_store.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { simSecrets } from '../../sim/env/secrets.ts';
import { ClusterSource } from '../../src/backup/follower/cluster_source.ts';
import { HistorySource } from '../../src/backup/follower/history_source.ts';
import type { Address } from '../../src/base/address.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { ORIGIN_DIRECTORY, removeTree, shardOfPath, storeFiles } from '../../src/directory/paths.ts';
import type { Disk } from '../../src/io/disk.ts';
import type { Steps } from '../../src/io/steps.ts';
import { Node } from '../../src/server/node/node.ts';
import { runStandbyNode } from '../../src/standby/node/standby_node.ts';
import { type Promoted, promote } from '../../src/standby/promotion/promote.ts';
import type { PromoteOptions } from '../../src/standby/promotion/promotion_parts.ts';
import { ShardClient, type ShardRig, TUNING } from '../shards/rig.ts';
import { QUIET, runTool, toolMachine } from '../shards/tool_rig.ts';

export const DIRECTORY = '/data';

export interface StandbyMachine {
  readonly host: string;
  readonly disk: SimDisk;
  readonly process: SimProcess;
  /** The front, and later the member. */
  node: Node | null;
  failure: Error | null;
  readonly events: string[];
}

export function addressOf(host: string): Address {
  return { host, port: 9000 };
}

export class StandbyRig {
  readonly machines: StandbyMachine[];
  /** The host or the history that the standby follows. */
  source: string | SimObjectStore;
  setAside = '';
  mayJoin = false;
  /** How far its wall clocks are ahead of the primary's, from their next start on. */
  aheadMs = 0;
  /** Set it before the start. It may be changed later. */
  login: readonly [string, string] | null = null;
  readonly #rig: ShardRig;
  readonly #isServer: boolean;
  #starts = 0;

  /** @param given How many nodes, or the stopped machines of an old primary. */
  constructor(
    rig: ShardRig,
    given: number | 'server' | ShardRig['machines'],
    source: StandbyRig['source'] = 'node1',
    name = 'standby',
  ) {
    const { scheduler, trace } = rig;
    this.#rig = rig;
    this.source = source;
    this.#isServer = given === 'server';
    const parts = Array.isArray(given)
      ? given.map(({ id, disk, process }) => ({ host: `node${id}`, disk, process }))
      : Array.from({ length: given === 'server' ? 1 : given }, (_none, at) => {
          const host = `${name}${at + 1}`;
          const disk = new SimDisk({
            scheduler,
            trace,
            random: new SimRandom(host),
            faults: { poisonViews: true },
          });
          return { host, disk, process: new SimProcess(host, scheduler) };
        });
    this.machines = parts.map((part) => ({ ...part, node: null, failure: null, events: [] }));
  }

  startAll(): this {
    for (const machine of this.machines) this.start(machine);
    return this;
  }

  start(machine: StandbyMachine): void {
    const { host, process } = machine;
    const clock = new SimClock(this.#rig.scheduler, process, { offsetMs: 0, driftPpm: 0 });
    clock.jumpWallMs(this.aheadMs);
    const random = new SimRandom(`${host} ${++this.#starts}`);
    const [disk, network] = [machine.disk.attach(process), this.#rig.network.attach(process, host)];
    const logger = { log: (_level: string, event: string) => void machine.events.push(event) };
    const listen = addressOf(host);
    const secrets = simSecrets(clock, random.fork('secrets'));
    const front = { ...TUNING, directory: DIRECTORY, disk, clock, network, random, secrets, logger, listen };
    const onFailure = (error: Error): void => {
      machine.failure = error;
    };
    const { source } = this;
    const { login } = this;
    const access = {
      reportAs: { use: 'standby', name: host, life: 'permanent' } as const,
      ...(login && { login: () => this.login ?? login }),
    };
    const open = () =>
      typeof source === 'string'
        ? new ClusterSource({
            ...QUIET,
            ...access,
            clock,
            network,
            from: addressOf(source),
            bytesPerSecond: 1 << 26,
          })
        : new HistorySource({ objects: source.attach(clock), clock, history: null, startMs: Infinity });
    machine.failure = null;
    disk.makeDirectory(DIRECTORY);
    runStandbyNode({
      front,
      address: this.#isServer ? null : `${host}:9000`,
      peers: this.#isServer ? [] : this.machines.map((one) => `${one.host}:9000`),
      mayJoin: this.mayJoin,
      name: host,
      sourceName: typeof source === 'string' ? `${source}:9000` : 's3://history',
      openSource: (done) => clock.later(() => done({ ok: true, value: open() })),
      compressions: [],
      setAside: this.setAside,
      clear: () => clearNode(disk),
      onFront: (node) => {
        machine.node = node;
      },
      onPromoted: () => {
        const path = `${DIRECTORY}/identity.json`;
        const known = disk.exists(path) && JSON.parse(fromUtf8(machine.disk.readRaw(path)));
        machine.node = null;
        if (!known && !this.#isServer) return;
        const place = known
          ? { id: known.node, members: [], cluster: known.cluster, identity: known.identity }
          : { id: 1, members: [listen] };
        Node.open({ ...front, ...place, onFailure }, (opened) => {
          if (opened.ok) machine.node = opened.value;
          else onFailure(opened.error);
        });
      },
      onFailure,
    });
  }

  /** A power cut. */
  crash(machine: StandbyMachine): void {
    machine.node = null;
    machine.process.crash();
    machine.disk.crash();
    machine.process.restart();
  }

  client(at = 0): ShardClient {
    return new ShardClient(this.#rig, this.machines[at].host);
  }

  /** Waits until the running nodes show a moment of now. */
  catchUp(): this {
    const clock = new SimClock(this.#rig.scheduler, this.machines[0].process, { offsetMs: 0, driftPpm: 0 });
    const nowMs = clock.wallMs();
    this.#rig.run(100);
    for (
      let ms = 0;
      this.machines.some(({ node }) => node && (node.standby?.moment?.timeMs ?? 0) <= nowMs);
      ms += 50
    ) {
      this.expectNoFailure();
      if (ms > 60_000) throw new Error(`not caught up: ${this.machines.map(({ events }) => events)}`);
      this.#rig.run(50);
    }
    return this;
  }

  promote(options: Partial<PromoteOptions> = {}, meanwhile?: () => void): Promoted {
    return this.run(promote, options, meanwhile);
  }

  run<T>(
    tool: (options: PromoteOptions) => Steps<T>,
    options: Partial<PromoteOptions> = {},
    meanwhile?: () => void,
  ): T {
    const machine = toolMachine(this.#rig);
    const usual = {
      ...QUIET,
      network: this.#rig.network.attach(machine.process, 'tool'),
      random: new SimRandom(`tool ${++this.#starts}`),
      nodes: [addressOf(this.machines[0].host)],
      ...{ without: [], primary: [], isPrimaryLost: false, waitMs: 10_000 },
    };
    try {
      return runTool(this.#rig, machine, ({ clock }) => tool({ ...usual, clock, ...options }), meanwhile);
    } finally {
      machine.process.crash();
      this.expectNoFailure();
    }
  }

  expectNoFailure(): void {
    for (const { failure } of this.machines) if (failure !== null) throw failure;
  }
}

function clearNode(disk: Disk): void {
  for (const file of [...storeFiles(disk, DIRECTORY).files, 'retired'])
    if (disk.exists(`${DIRECTORY}/${file}`)) disk.remove(`${DIRECTORY}/${file}`);
  for (const name of disk.list(DIRECTORY))
    if (shardOfPath(name) !== null || ['log', 'tables', ORIGIN_DIRECTORY].includes(name))
      removeTree(disk, `${DIRECTORY}/${name}`);
}
