/**
 * Runs the machines of a cluster run with `--discover`. A machine's node id changes with each replacement, so the world's
 * checks do not apply. These take their place:
 *
 * - at most one cluster elects a leader, unless the operator founds another behind a partition, and a term has one leader;
 * - an id belongs to one data directory, so a node that has lost its disk never votes as itself;
 * - all founders start from the whole backup of one moment;
 * - only a removed node deletes its data.
 */
import { EnvelopeError } from '../../../../src/base/errors.ts';
import { encodeCommand } from '../../../../src/client/command_connection.ts';
import { fromUtf8, utf8 } from '../../../../src/codec/bytes.ts';
import { INCOMPLETE, isDirectory, removeTree } from '../../../../src/directory/paths.ts';
import type { Disk } from '../../../../src/io/disk.ts';
import type { Logger } from '../../../../src/io/logger.ts';
import { replaceFile } from '../../../../src/io/replace_file.ts';
import { memberOf } from '../../../../src/raft/configuration.ts';
import { degradedShards } from '../../../../src/server/cluster/placement/shard_status.ts';
import type { DiscoveryOptions, FoundingBackup } from '../../../../src/server/discovery/discovery.ts';
import {
  FOUNDER_FILE,
  IDENTITY_FILE,
  RECORD_FILE,
} from '../../../../src/server/discovery/discovery_files.ts';
import { FOUND } from '../../../../src/server/discovery/waiting_port.ts';
import { runDiscoveringNode } from '../../../../src/server/node/discovering_node.ts';
import { Node, type NodeOptions } from '../../../../src/server/node/node.ts';
import { CHARTER } from '../../../../src/server/options/charter.ts';
import { SimCrash } from '../../../env/process.ts';
import { simSecrets } from '../../../env/secrets.ts';
import { DATA } from '../../world/lifecycle.ts';
import type { Machine } from '../../world/machine.ts';
import { addressOf, PORT } from '../../world/members.ts';
import { nodeLogin } from '../../world/node_login.ts';
import { CLUSTER_TUNING, type ClusterRun } from './cluster_run.ts';

export interface DiscoverySetup
  extends Partial<Pick<DiscoveryOptions, 'mayJoin' | 'founding'>>,
    Pick<NodeOptions, 'retiredClusters'> {
  /** The first machines are the founders. */
  readonly founders: number;
  /** `--other-nodes` names this many of the first machines. */
  readonly named?: number;
  /** The founders start from a backup that keeps growing. A restore fails with this chance. */
  readonly backup?: { readonly failurePermille: number };
  readonly security?: NodeOptions['security'];
  /** `--user` and `--password-file`. */
  readonly login?: readonly [user: string, password: string];
}

type Place = Required<Pick<NodeOptions, 'id' | 'members' | 'cluster' | 'identity' | 'charter'>>;

/** Stands for the data of a restore, and holds the name of its moment. */
const MOMENT_FILE = 'moment';
const RESTORE_MS_MAX = 400;
const REQUEST_US = 500_000;

export class DiscoveringMachines {
  /** Applies to the machines that start from now on. */
  setup: DiscoverySetup;
  /** The last reason to wait of each machine. */
  readonly reasons = new Map<Machine, string>();
  /** Why each machine has refused to go on. That is a failure unless `mayFoundAgain` is set. */
  readonly refusals = new Map<Machine, string>();
  /** The operator runs `member found` whenever the first founder waits. */
  isFoundingRequested = true;
  /** The operator's request may succeed although a cluster exists, because no member can object. */
  mayFoundAgain = false;
  onEvent: (machine: Machine, event: string) => void = () => {};
  readonly #run: ClusterRun;
  /** What was seen first under each name. Seeing something else fails the run. */
  readonly #facts = new Map<string, unknown>();
  #starts = 0;
  #moments = 0;
  #isRequesting = false;

  constructor(run: ClusterRun, setup: DiscoverySetup) {
    this.#run = run;
    this.setup = setup;
    for (const machine of run.machines) machine.isChecked = false;
  }

  boot(...machines: readonly Machine[]): void {
    for (const machine of machines.filter(({ process }) => !process.alive)) {
      this.#run.world.note('boot', machine.id);
      machine.process.restart();
      machine.process.run(() => this.#start(machine));
    }
  }

  /** Repeats the request of `member found` for as long as the first founder waits. */
  requestFounding(): void {
    const { machines, world } = this.#run;
    if (this.#isRequesting || !this.isFoundingRequested) return;
    this.#isRequesting = true;
    world.scheduler.after(REQUEST_US, () => {
      this.#isRequesting = false;
      if (!this.isFoundingRequested || !machines[0].process.alive || machines[0].node !== null) return;
      this.#run.connect(machines[0]).send(encodeCommand(FOUND));
      this.requestFounding();
    });
  }

  loseDisk(...machines: readonly Machine[]): void {
    this.#run.crash(...machines);
    for (const { disk } of machines) disk.wipe();
  }

  /** Whether exactly these machines are the voters, are ready, and have all replicas of the shards. */
  areWhole(machines: readonly Machine[]): boolean {
    return machines.every(({ node }) => {
      if (node === null || node.whyNotReady().length > 0) return false;
      const { configurations } = node.replica.raft;
      const [{ voters, members, outgoing }] = configurations;
      const { shards } = node.internals;
      return (
        configurations.length === 1 &&
        outgoing.length === 0 &&
        members.length === machines.length &&
        machines.every((other) => voters.includes(other.node?.replica.raft.id ?? 0)) &&
        degradedShards(shards).length === 0 &&
        shards.map.all.every(
          ({ report }) => report?.isChanging === false && report.voters.every((id) => voters.includes(id)),
        )
      );
    });
  }

  describe(): string {
    const describe = (machine: Machine): string => {
      const { node, process, host } = machine;
      if (node === null)
        return `${host} ${process.alive ? `waits: ${this.reasons.get(machine)}` : 'is down'}`;
      const status = node.status();
      return `${host} is node ${status.node} of ${status.cluster} with voters ${status.voters}, ready: ${status.ready}`;
    };
    return this.#run.machines.map(describe).join('; ');
  }

  #start(machine: Machine): void {
    const { world, machines } = this.#run;
    const { founders, named = 0, backup, security, login, retiredClusters = [] } = this.setup;
    const { mayJoin = true, founding = 'on-request' } = this.setup;
    const { process, host, clock } = machine;
    const random = world.random.fork(`discovery${++this.#starts}`);
    const disk = machine.disk.attach(process);
    const addresses = machines.map(({ id }) => addressOf(id));
    const network = world.network.attach(process, host);
    const others = addresses
      .slice(0, Math.max(founders, named))
      .filter((one) => one !== addressOf(machine.id));
    const shared = {
      directory: DATA,
      listen: { host, port: PORT },
      disk,
      clock,
      random,
      network,
      login: login && nodeLogin({ network, clock, login }, others),
      secrets: simSecrets(clock, random.fork('secrets')),
      ...(security && { security }),
      logger: this.#loggerOf(machine),
      onFailure: (error: Error) => {
        if (error instanceof SimCrash) return;
        if (!this.mayFoundAgain || !(error instanceof EnvelopeError) || error.code !== 'REFUSED')
          return world.fail('node failure', `${host}: ${error.stack}`);
        this.refusals.set(machine, error.message);
        machine.node = null;
      },
    };
    disk.makeDirectory(DATA);
    runDiscoveringNode({
      ...shared,
      address: addressOf(machine.id),
      founders: addresses.slice(0, founders),
      others: addresses.slice(0, named),
      backup: backup === undefined ? null : this.#backupFor(machine, disk, backup.failurePermille),
      mayJoin,
      founding,
      clear: () => clear(disk),
      onWaiting: (why) => {
        this.reasons.set(machine, why);
        if (machine === machines[0]) this.requestFounding();
      },
      open: (done) => {
        const place = this.#placeOf(machine, disk);
        const { segmentBytes, cacheBytes, memtableBytes, noLeaderMs, answerMs } = CLUSTER_TUNING;
        const tuning = {
          timing: world.options.timing,
          timeouts: { noLeaderMs, answerMs },
          log: { segmentBytes, cacheBytes },
          store: { memtableBytes },
        };
        Node.open({ ...shared, ...tuning, ...place, retiredClusters }, (outcome) => {
          if (outcome.ok) machine.node = outcome.value;
          done(outcome);
        });
      },
      onLeaving: () => {
        this.#checkRemoved(machine);
        machine.node = null;
      },
    });
  }

  /** Reads the files that discovery has written, as `cli/host.ts` does. */
  #placeOf(machine: Machine, disk: Disk): Place {
    const isFounder = !disk.exists(`${DATA}/${IDENTITY_FILE}`);
    const stored = JSON.parse(readText(disk, isFounder ? FOUNDER_FILE : IDENTITY_FILE));
    const charter = CHARTER.decode(stored.charter);
    const { cluster, founders, identities } = charter;
    const id = stored.node ?? machine.id;
    this.#note(`the directory of node ${id} of cluster ${cluster}`, stored.identity);
    if (id > identities.length) return { id, members: [], cluster, charter, identity: stored.identity };
    if (disk.exists(`${DATA}/${INCOMPLETE}`))
      this.#run.world.fail('discovery', 'a founder starts from half a backup');
    const moment = disk.exists(`${DATA}/${MOMENT_FILE}`) ? readText(disk, MOMENT_FILE) : 'nothing';
    this.#note(`what the founders of cluster ${cluster} start from`, moment);
    return {
      id,
      members: this.#run.world.addresses.slice(0, founders.length),
      cluster,
      charter,
      identity: stored.identity,
    };
  }

  #backupFor({ clock }: Machine, disk: Disk, failurePermille: number): FoundingBackup {
    const { random } = this.#run;
    const slowly = (task: () => void): void => void clock.after(random.below(RESTORE_MS_MAX), task);
    return {
      resolve: (done) => slowly(() => done({ ok: true, value: `moment ${++this.#moments}` })),
      restore: (moment, _node, _identity, done) => {
        disk.create(`${DATA}/${INCOMPLETE}`).close();
        slowly(() => {
          if (random.chance(failurePermille)) return done(new Error('the store is unreachable'));
          replaceFile(disk, DATA, MOMENT_FILE, utf8(moment), (error) => {
            if (error !== null) return done(error);
            disk.remove(`${DATA}/${INCOMPLETE}`);
            disk.syncDirectory(DATA, done);
          });
        });
      },
    };
  }

  #loggerOf(machine: Machine): Logger {
    const { world } = this.#run;
    return {
      log: (_level, event, fields) => {
        world.trace.onLine?.(
          `${this.#run.nowMs.toFixed(3)} ${machine.host} ${event} ${JSON.stringify(fields)}`,
        );
        if (event === 'state-diverged')
          world.fail('divergence', `${machine.host}: ${JSON.stringify(fields)}`);
        if (event === 'leader-known' && machine.node !== null) this.#onLeader(machine.node);
        this.onEvent(machine, event);
      },
    };
  }

  #onLeader({ replica, internals }: Node): void {
    const { leader, term } = replica.raft;
    if (leader === null) return;
    const { cluster } = internals.peers;
    if (!this.mayFoundAgain) this.#note('the cluster that has elected a leader', cluster);
    this.#note(`the leader of term ${term} of cluster ${cluster}`, leader);
  }

  /** The newest committed configuration must lack it. While a node is down, that may be the only one to know. */
  #checkRemoved({ node, host }: Machine): void {
    const id = node?.replica.raft.id ?? 0;
    const newest = this.#run.running
      .flatMap((machine) => machine.node?.replica.raft ?? [])
      .toSorted((a, b) => b.commitIndex - a.commitIndex)[0];
    const isKnown = this.#run.machines.every((machine) => machine.node !== null);
    if (isKnown && memberOf(newest.configurations[0], id) !== undefined)
      this.#run.world.fail('discovery', `${host} deletes its data, but is still node ${id}`);
  }

  #note(name: string, value: unknown): void {
    if (!this.#facts.has(name)) this.#facts.set(name, value);
    const first = this.#facts.get(name);
    if (first !== value) this.#run.world.fail('discovery', `${name} was ${first}, and is now ${value}`);
  }
}

function readText(disk: Disk, name: string): string {
  const file = disk.open(`${DATA}/${name}`);
  const text = fromUtf8(file.view(0, file.size));
  file.close();
  return text;
}

function clear(disk: Disk): void {
  for (const name of disk.list(DATA).filter((one) => one !== RECORD_FILE)) {
    const path = `${DATA}/${name}`;
    if (isDirectory(disk, path)) removeTree(disk, path);
    else disk.remove(path);
  }
}
