/**
 * Runs a node in this process on the real disk, network and clock. Callbacks become promises here, and signals a graceful
 * stop.
 */

import { mkdirSync, rmSync } from 'node:fs';
import { hostname, machine, release, totalmem, type } from 'node:os';
import { formatAddress, isSameAddress, parseAddress, parseHost, storedAddress } from '../base/address.ts';
import { setDefectReporter } from '../base/defects.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import { assertComplete } from '../directory/paths.ts';
import { defectLog } from '../io/defect_log.ts';
import type { LogLevel } from '../io/logger.ts';
import type { Address } from '../io/network.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { type DirectoryLock, lockDirectory } from '../io/node/directory_lock.ts';
import { NodeDisk, type NodeDiskOptions } from '../io/node/disk.ts';
import { diskSpace } from '../io/node/disk_space.ts';
import { GuardedDisk } from '../io/node/guarded_disk.ts';
import { NodeLogger } from '../io/node/logger.ts';
import type { NodeNetwork } from '../io/node/network.ts';
import { openFilesMax } from '../io/node/open_files.ts';
import { containerLimitBytes } from '../io/node/process_memory.ts';
import { NodeRandom } from '../io/node/random.ts';
import { notifySystemd } from '../io/node/systemd.ts';
import type { NodeTls } from '../io/node/tls.ts';
import type { AdminServer } from '../server/admin/admin_server.ts';
import { NodeQuestions } from '../server/admin/console/node_questions.ts';
import { SPARE_FILE } from '../server/cluster/disk/spare_file.ts';
import type { DiscoveryOptions } from '../server/discovery/discovery.ts';
import { RECORD_FILE } from '../server/discovery/discovery_files.ts';
import { runDiscoveringNode } from '../server/node/discovering_node.ts';
import { Node, type NodeOptions } from '../server/node/node.ts';
import { leastBudget, MEMORY_BYTES } from '../server/options/memory_plan.ts';
import { CONNECTIONS_MAX } from '../server/options/node_options.ts';
import type { NodeLogin, SecurityOptions } from '../server/options/security.ts';
import type { FormerPrimary } from '../standby/node/standby_files.ts';
import { ThreadRunBuilder } from '../threads/thread_run_builder.ts';
import type { Values } from './args.ts';
import { clearDirectory } from './clear_directory.ts';
import { noteDefect, takeDefectNote } from './defect_note.ts';
import { foundingBackupOf, retiredClustersOf } from './discovery_settings.ts';
import { exitStatusOf } from './exit_status.ts';
import { given } from './given.ts';
import { keepObjectsFast, spaceOutCollections } from './heap.ts';
import {
  assertFitsCharter,
  founderCharter,
  founderIdentity,
  join,
  joinAnew,
  readIdentity,
  writeIdentity,
} from './identity.ts';
import { guardMemory } from './memory_guard.ts';
import { loginOf } from './node_login.ts';
import { checkHandshake, describeExposure, networkOf } from './node_security.ts';
import { accessOf, securityOf } from './security_flags.ts';
import { diskOptionsOf, tuningOf } from './settings.ts';
import {
  assertNoStandby,
  clearStandby,
  flagsToFollow,
  formerPrimaryIn,
  overrideStandby,
  standbyNetworkOf,
  standbySettingsOf,
} from './standby_settings.ts';
import { receiveSignals, setStopper } from './stop_request.ts';
import { stopperOf } from './stopping.ts';
import { serveUserChanges } from './user.ts';
import { version } from './version.ts';

export type HostOptions = (Start | Discovering | StandingBy) & CommonHostOptions;

export type Start =
  /** A founding member of the group. */
  | { readonly type: 'founder'; readonly id: number; readonly members: readonly Address[] }
  /** A member that joined later, or that joins now through the node `via`. */
  | { readonly type: 'joined'; readonly self: Address; readonly via: Address | null };

/** A founder, or any node with `--discover`. */
interface Discovering extends Pick<DiscoveryOptions, 'mayJoin' | 'founding'> {
  readonly type: 'discovering';
  readonly self: Address;
  readonly founders: readonly Address[];
  readonly others: readonly Address[];
  /** Reads from the directory which member the node is. */
  readonly stored: () => Start;
}

/** A node or a server with `--standby-of`. */
interface StandingBy {
  readonly type: 'standby';
  readonly self: Address;
  /** Null for a server. */
  readonly peers: readonly Address[] | null;
  /** Set if the node has become a standby by itself. */
  readonly former?: FormerPrimary;
}

/** What a process sets up once. It may run a standby and several members, one after the other. */
interface Host extends CommonHostOptions {
  readonly logger: NodeLogger;
  readonly security: SecurityOptions | null;
  readonly login: NodeLogin | undefined;
  readonly network: NodeNetwork;
  readonly tuning: Partial<NodeOptions>;
  readonly diskOptions: NodeDiskOptions;
  readonly disk: NodeDisk;
  readonly lock: DirectoryLock;
  readonly admin: AdminServer | null;
}

/** File descriptors that neither clients nor shards can use. With a low system limit, half of all descriptors are reserved instead. */
const RESERVED_FILES = 256;
const LISTEN_POLL_MS = 5;
/** With less free space than this, a node deletes its spare file before it starts. */
const START_BYTES = 1024 * 1024;

export interface CommonHostOptions {
  readonly directory: string;
  /** The listen address. Defaults to the address that peers use. */
  readonly listen?: Address | null;
  readonly clear: boolean;
  /** See `settings.ts` and `security_flags.ts`. */
  readonly flags?: Values;
  readonly logLevel: LogLevel | 'silent';
  /** Reads from the directory how the node starts without `--standby-of`. */
  readonly asPrimary: () => HostOptions;
  /** False for `envelopedb server`. */
  readonly hasPeers: boolean;
}

/** Starts the node and returns once it listens. The process ends when a stop is requested, or the node fails later. */
export async function startNode(asked: HostOptions): Promise<Node> {
  const { directory, flags = {} } = asked;
  const logger = loggerOf(asked);
  logger.log('info', 'starting', { version: version(), nodejs: process.version, directory });
  setStopper(stopperOf(null, logger));
  // Honour a pending stop signal before anything is written or cleared.
  await receiveSignals();
  spaceOutCollections();
  keepObjectsFast();
  const security = securityOf(flags);
  const network = networkOf(flags, logger);
  await checkHandshake(flags);
  const tuning = tuningOf(flags, containerLimitBytes());
  const diskOptions = diskOptionsOf(flags);
  const disk = new NodeDisk(diskOptions);
  mkdirSync(directory, { recursive: true });
  // Even the lock needs space. A node that runs here would delete the file too.
  if ((diskSpace(directory)?.freeBytes ?? START_BYTES) < START_BYTES)
    rmSync(`${directory}/${SPARE_FILE}`, { force: true });
  const lock = lockDirectory(directory);
  const former = asked.clear || asked.type === 'standby' ? null : await formerPrimaryIn(disk, directory);
  const options = former === null ? asked : { ...asked, ...standingByAs(asked, ownAddressOf(asked), former) };
  // Discovery repeats its own unfinished restore.
  if (!options.clear && options.type !== 'discovering' && options.type !== 'standby')
    assertComplete(disk, directory);
  if (!options.clear && options.type !== 'standby') assertNoStandby(disk, directory);
  const admin = await openAdminPort(flags, { logger, disk, tls: network.tls });
  // Join before clearing, so that the node keeps its data if the group refuses it.
  const anew =
    options.clear && options.type === 'joined' && options.via !== null
      ? await joinAnew(options.via, options.self, accessOf(flags))
      : null;
  if (options.clear) {
    rmSync(`${directory}/${RECORD_FILE}`, { force: true });
    clearDirectory(directory);
    clearStandby(disk, directory);
  }
  if (flags['standby-of'] && options.type !== 'standby') await overrideStandby(disk, directory, flags);
  if (anew !== null) writeIdentity(directory, anew);
  setDefectReporter(defectLog(logger, new NodeClock()));
  const login = loginOf(flags, namedNodesOf(options));
  const host = { ...options, logger, security, login, network, tuning, diskOptions, disk, lock, admin };
  return await run(host, options);
}

async function run(host: Host, start: HostOptions): Promise<Node> {
  if (start.type === 'standby') return await standBy(host, start);
  return start.type === 'discovering'
    ? await discoverAndOpen(host, start)
    : (await openNode(host, start)).node;
}

/** Returns the first node that this process runs: the standby's front, or the member that it has become. */
async function standBy(host: Host, { self, peers, former }: StandingBy): Promise<Node> {
  const { directory, flags = {}, logger, admin } = host;
  const { runStandbyNode } = await import('../standby/node/standby_node.ts');
  const { standbySourceOf } = await import('./standby_source.ts');
  const listen = host.listen ?? self;
  const name = standbyNameOf(host, self);
  const sourceFlags = former === undefined ? flags : flagsToFollow(flags, former.retirement.successor);
  let front: Promise<() => void> | null = null;
  let closeSource = (): void => {};
  return await new Promise((resolve, reject) => {
    const onFailure = (error: Error): void => {
      if (front === null) reject(error);
      else exitWith(error);
    };
    const becomeMember = async (): Promise<Node> => {
      setStopper(stopperOf(null, logger));
      admin?.wait('starting');
      closeSource();
      (await front)?.();
      // The front's threads have ended with it.
      const tuning = front === null ? host.tuning : tuningOf(flags, containerLimitBytes());
      return await run({ ...host, tuning }, host.asPrimary());
    };
    runStandbyNode({
      front: { ...nodeOptionsOf(host, null), listen, address: self },
      address: peers && storedAddress(self),
      peers: peers?.map(storedAddress) ?? [],
      mayJoin: flags.discover === true,
      name,
      sourceName: standbySettingsOf(flags['standby-of'] ? flags : sourceFlags).source,
      // Only the settings make a node serve reads as a standby.
      retirement: flags['standby-of'] ? undefined : former?.retirement,
      openSource: (done) =>
        void standbySourceOf(sourceFlags, name).then(
          ({ source, close }) => {
            closeSource = close;
            done({ ok: true, value: source });
          },
          (error) => done({ ok: false, error: toError(error) }),
        ),
      compressions: nodeCompressions,
      setAside: standbySettingsOf(flags).setAside,
      clear: () => clearDirectory(directory),
      onFront: (node) => {
        front = serve(host, node, listen);
        front.then(() => resolve(node), onFailure);
      },
      onPromoted: () => void becomeMember().then(resolve, onFailure),
      onFailure,
    });
  });
}

/** @param own The node's address as its settings give it. */
function standingByAs(options: CommonHostOptions, own: Address, former: FormerPrimary): StandingBy {
  if (!options.hasPeers) return { type: 'standby', self: own, peers: null, former };
  const addressOf = (stored: string): Address => given('a member', parseAddress(stored));
  return { type: 'standby', self: addressOf(former.address), peers: former.peers.map(addressOf), former };
}

function ownAddressOf(start: Start | Discovering | StandingBy): Address {
  return start.type === 'founder' ? start.members[start.id - 1] : start.self;
}

/** Under this name the primary shows the standby. */
function standbyNameOf({ hasPeers }: Host, self: Address): string {
  return formatAddress(hasPeers ? self : { ...self, host: hostname() });
}

/** Makes the retired node a standby of its successor. */
async function followSuccessorOf(host: Host, { node, release }: OpenNode, own: Address): Promise<void> {
  const { flags = {}, logger, admin } = host;
  const { followSuccessor } = await import('../standby/node/former_primary.ts');
  const { standbySourceOf } = await import('./standby_source.ts');
  const name = standbyNameOf(host, own);
  followSuccessor(node, {
    openSource: (successor, done) =>
      void standbySourceOf(flagsToFollow(flags, successor), name).then(
        ({ source }) => done({ ok: true, value: source }),
        (error) => done({ ok: false, error: toError(error) }),
      ),
    compressions: nodeCompressions,
    onLeaving: () => {
      release();
      admin?.wait('starting');
      setStopper(stopperOf(null, logger));
    },
    // The node's threads have ended with it.
    onStandby: (former) =>
      void standBy(
        { ...host, tuning: tuningOf(flags, containerLimitBytes()) },
        standingByAs(host, own, former),
      ).catch(exitWith),
    onFailure: exitWith,
  });
}

/** The other nodes that the command line names. */
function namedNodesOf(start: HostOptions): readonly Address[] {
  if (start.type === 'standby') return start.peers?.filter((one) => !isSameAddress(one, start.self)) ?? [];
  if (start.type === 'founder') return start.members.filter((_member, at) => at + 1 !== start.id);
  if (start.type === 'joined') return start.via === null ? [] : [start.via];
  return [...start.founders, ...start.others].filter((one) => !isSameAddress(one, start.self));
}

/** Returns the first member that this process runs. */
function discoverAndOpen(host: Host, start: Discovering): Promise<Node> {
  const { self, founders, others, mayJoin, founding, stored } = start;
  const { directory, flags = {}, logger, security, network, disk, lock, admin } = host;
  let current: OpenNode | null = null;
  return new Promise((resolve, reject) => {
    const open = async (): Promise<Node> => {
      admin?.wait('starting');
      assertComplete(disk, directory);
      // The threads of an earlier member have ended with it.
      const tuning = current === null ? host.tuning : tuningOf(flags, containerLimitBytes());
      current = await openNode({ ...host, tuning }, stored());
      resolve(current.node);
      return current.node;
    };
    runDiscoveringNode({
      address: storedAddress(self),
      listen: host.listen ?? self,
      founders: founders.map(storedAddress),
      others: others.map(storedAddress),
      mayJoin,
      founding,
      backup: foundingBackupOf(flags, directory, founders),
      directory,
      disk: new GuardedDisk(disk, lock),
      clock: new NodeClock(),
      network,
      ...(security && { security }),
      login: host.login,
      random: new NodeRandom(),
      logger,
      clear: () => clearDirectory(directory),
      onWaiting: (why) => {
        admin?.wait(`not a member\n${why}`);
        // The wait has no limit, and may last until an operator starts the other machines.
        notifySystemd('READY=1', logger);
      },
      open: (done) =>
        void open().then(
          (value) => done({ ok: true, value }),
          (error) => done({ ok: false, error: toError(error) }),
        ),
      onLeaving: () => {
        current?.release();
        admin?.wait('not a member');
        setStopper(stopperOf(null, logger));
      },
      onFailure: (error) => (current === null ? reject(error) : exitWith(error)),
    });
  });
}

function exitWith(error: Error): never {
  process.stderr.write(`envelopedb: ${error.message}\n`);
  process.exit(exitStatusOf(error));
}

interface OpenNode {
  readonly node: Node;
  /** Ends what the process does for this node. */
  readonly release: () => void;
}

async function openNode(host: Host, start: Start): Promise<OpenNode> {
  const { directory, logger } = host;
  const place = await placeOf({ ...host, ...start });
  const defect = takeDefectNote(directory);
  if (defect !== null)
    logger.log('warn', 'resident-set-off', { why: `the last run ended with a defect: ${defect}` });
  const onDefect = (error: Error): void => noteDefect(directory, error);
  process.on('uncaughtExceptionMonitor', onDefect);
  const node = await new Promise<Node>((resolve, reject) => {
    Node.open(
      {
        ...nodeOptionsOf(host, defect),
        ...place,
        onFailure: (error) => {
          noteDefect(directory, error);
          process.stderr.write(`envelopedb: node ${place.id} cannot go on: ${error.message}\n`);
          process.exit(exitStatusOf(error));
        },
      },
      (outcome) => {
        if (outcome.ok) resolve(outcome.value);
        else {
          noteDefect(directory, outcome.error);
          reject(outcome.error);
        }
      },
    );
  });
  const endBudget = await serve(host, node, place.listen ?? place.members[place.id - 1]);
  const release = (): void => {
    endBudget();
    process.off('uncaughtExceptionMonitor', onDefect);
  };
  node.whenReplaced(() => void followSuccessorOf(host, { node, release }, ownAddressOf(start)));
  return { node, release };
}

/** @param defect With which the last run has ended, if any. */
function nodeOptionsOf(host: Host, defect: string | null): Omit<NodeOptions, 'id' | 'members' | 'onFailure'> {
  const { directory, logger, security, network, tuning, diskOptions, disk, lock } = host;
  const descriptorsMax = descriptorsMaxOf(openFilesMax());
  return {
    ...tuning,
    retiredClusters: retiredClustersOf(host.flags ?? {}),
    directory,
    disk: new GuardedDisk(disk, lock),
    clock: new NodeClock(),
    network,
    ...(security && { security }),
    ...(host.flags?.['standby-tls-ca'] && { primaryNetwork: standbyNetworkOf(host.flags) }),
    login: host.login,
    version: version(),
    processUsage,
    random: new NodeRandom(),
    logger,
    logging: logger,
    diskSpace: () => diskSpace(directory),
    connectionsMax: Math.min(tuning.connectionsMax ?? CONNECTIONS_MAX, descriptorsMax),
    descriptorsMax,
    store: {
      ...tuning.store,
      ...(defect !== null && { residentBytes: 0 }),
      runBuilder: new ThreadRunBuilder(diskOptions.reads),
    },
  };
}

/** Makes the open node the one that this process stops and shows. Returns, once it listens, what ends the watch of its memory. */
async function serve(host: Host, node: Node, bound: Address): Promise<() => void> {
  const { directory, logger, security, tuning, diskOptions, admin } = host;
  setStopper(stopperOf(node, logger));
  const endBudget = keepBudget(node, diskOptions.pageCacheBytes ?? 0, logger);
  const { limit: connections } = node.internals.clients.connections;
  const openFiles = openFilesMax();
  if (openFiles !== null && connections < (tuning.connectionsMax ?? CONNECTIONS_MAX))
    logger.log('warn', 'connections-limited', { connections, open_files: openFiles });
  await listening(node);
  const why = describeExposure(bound.host, node, security ?? {});
  if (why !== null) logger.log('warn', 'unprotected', { host: bound.host, port: node.port, why });
  void serveUserChanges(node, directory, logger);
  // A node without an admin port answers the consoles of the others.
  const questions = new NodeQuestions(node);
  admin?.serve(node, questions);
  if (!node.isStopped) notifySystemd('READY=1', logger);
  return endBudget;
}

/**
 * @param cacheBytes The page cache, which the node's own budget leaves out.
 * @returns A function that ends the watch.
 */
function keepBudget(node: Node, cacheBytes: number, logger: NodeLogger): () => void {
  const { options, clients, vectorMemory } = node.internals;
  const { memoryBytes = MEMORY_BYTES } = options;
  const keptBytes = cacheBytes + leastBudget({ ...options, memoryBytes }, 'keeps');
  warnOfBudget(cacheBytes + memoryBytes, keptBytes, logger);
  return guardMemory(clients.memory, () => ({
    bytes: keptBytes - Math.min(vectorMemory.bytes, vectorMemory.bytesMax),
    apartBytes: vectorMemory.bytes,
  }));
}

export function warnOfBudget(bytes: number, keptBytes: number, logger: NodeLogger): void {
  if (keptBytes > bytes) logger.log('warn', 'memory-budget-too-small', { bytes, least_bytes: keptBytes });
}

export function loggerOf({
  logLevel,
  flags = {},
}: Pick<CommonHostOptions, 'logLevel' | 'flags'>): NodeLogger {
  return new NodeLogger({ level: logLevel, format: flags['log-format'] === 'json' ? 'json' : 'logfmt' });
}

async function openAdminPort(
  flags: Values,
  { logger, disk, tls }: { logger: NodeLogger; disk: NodeDisk; tls: NodeTls | undefined },
): Promise<AdminServer | null> {
  if (!flags['admin-port']) return null;
  const address = {
    host: given('--admin-host', parseHost(String(flags['admin-host']))),
    port: Number(flags['admin-port']),
  };
  const { AdminServer } = await import('../server/admin/admin_server.ts');
  const admin = new AdminServer(
    { version: version(), events: logger.counts, pageCache: disk.pageCache },
    tls,
    flags['admin-console'] === 'off'
      ? null
      : {
          showsData: flags['admin-console'] === 'data',
          names: `${flags['admin-names'] ?? ''},${flags.host ?? ''},${address.host}`.match(/[^\s,]+/g) ?? [],
        },
  );
  await admin.listen(address);
  logger.log('info', 'admin-listening', address);
  return admin;
}

const MACHINE = { machineBytes: totalmem(), os: `${type()} ${release()} ${machine()}` };

const processUsage: Required<NodeOptions>['processUsage'] = () => {
  const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
  return {
    id: process.pid,
    memoryBytes: residentBytes(),
    peakBytes: 1024 * maxRSS,
    ...MACHINE,
    userSeconds: userCPUTime / 1e6,
    systemSeconds: systemCPUTime / 1e6,
  };
};

function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    // `rss()` opens a file, which fails when no descriptor is left.
    return 0;
  }
}

/** Clients must not use up the descriptors that the node needs for its files. */
function descriptorsMaxOf(openFiles: number | null): number {
  if (openFiles === null) return Number.POSITIVE_INFINITY;
  return Math.max(Math.floor(openFiles / 2), openFiles - RESERVED_FILES);
}

async function placeOf(
  options: Start & CommonHostOptions,
): Promise<
  Pick<
    NodeOptions,
    'id' | 'members' | 'listen' | 'address' | 'addresses' | 'cluster' | 'charter' | 'identity'
  >
> {
  const { directory, listen = null } = options;
  if (options.type === 'founder') {
    const [identity, charter] = [founderIdentity(directory), founderCharter(directory)];
    if (charter !== null) assertFitsCharter(options, charter, identity);
    const place = {
      id: options.id,
      members: options.members,
      identity,
      ...(charter && { charter, cluster: charter.cluster }),
    };
    return listen === null ? place : { ...place, listen };
  }
  const { self, via } = options;
  const known =
    via === null ? readIdentity(directory) : await join(directory, via, self, accessOf(options.flags ?? {}));
  if (known === null || known.node === 0) {
    throw new EnvelopeError(
      'USAGE',
      `${directory}: this node has not joined its group yet: --join is missing`,
    );
  }
  writeIdentity(directory, known);
  const { node: id, cluster, identity, charter } = known;
  const addresses = new Map(Object.entries(known.addresses ?? {}).map(([node, at]) => [Number(node), at]));
  return {
    id,
    members: [],
    listen: listen ?? self,
    address: self,
    addresses,
    cluster,
    identity,
    ...(charter && { charter }),
  };
}

/** Binding is asynchronous. If it fails, the node exits through `onFailure`. */
async function listening(node: Node): Promise<void> {
  while (node.port === 0) await new Promise((resolve) => setTimeout(resolve, LISTEN_POLL_MS));
}
