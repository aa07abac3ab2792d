/** The standby of a lab's nodes, and the tool that promotes it. Both are the production code: see docs/standby.md. */
import { ClusterSource } from '../../src/backup/follower/cluster_source.ts';
import { formatAddress } from '../../src/base/address.ts';
import { EnvelopeError, type Outcome } from '../../src/base/errors.ts';
import { defaultsOf } from '../../src/cli/args.ts';
import { STANDBY_FLAGS } from '../../src/cli/standby_settings.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { isDirectory, PROMOTED_FILE, removeTree, STANDBY_DIRECTORY } from '../../src/directory/paths.ts';
import type { Disk } from '../../src/io/disk.ts';
import { nodeCompressions } from '../../src/io/node/compression.ts';
import { runSteps } from '../../src/io/steps.ts';
import { IDENTITY_FILE } from '../../src/server/discovery/discovery_files.ts';
import { Node } from '../../src/server/node/node.ts';
import { runStandbyNode } from '../../src/standby/node/standby_node.ts';
import { type Promoted, promote } from '../../src/standby/promotion/promote.ts';
import { withFile } from '../../src/tools/inspect/read_around.ts';
import { simSecrets } from '../env/secrets.ts';
import { addressesOf, DIRECTORY, type NodeStart, sleep } from './cluster.ts';
import type { LabEnvironment, MachineEnvironment } from './lab.ts';

const BYTES_PER_SECOND = Number(defaultsOf(STANDBY_FLAGS)['standby-bytes-per-second']);
/** The tool's `--wait-ms`. It outlasts the longest drawn fault. */
const WAIT_MS = 10_000;
const REPEAT_MS = 200;

/** Like `envelopedb node --standby-of`. `onOpen` gets the node that serves the copy, and after a promotion the member. */
export function startStandby(
  { disk, clock, network, random }: MachineEnvironment,
  { id, nodes, tuning, logger, onOpen, onFailure }: NodeStart,
  standbys: number,
): void {
  const [primary, peers] = [addressesOf('node', nodes), addressesOf('standby', standbys)];
  const [from, ...others] = primary;
  const listen = peers[id - 1];
  const name = formatAddress(listen);
  const secrets = simSecrets(clock, random);
  const front = { ...tuning, directory: DIRECTORY, disk, clock, network, random, secrets, logger, listen };
  const source = (): ClusterSource =>
    new ClusterSource({
      ...{ clock, network, secrets, from, others },
      bytesPerSecond: BYTES_PER_SECOND,
      reportAs: { use: 'standby', name, life: 'permanent' },
    });
  disk.makeDirectory(DIRECTORY);
  runStandbyNode({
    front,
    address: name,
    peers: peers.map(formatAddress),
    name,
    sourceName: primary.map(formatAddress).join(),
    openSource: (done) => clock.later(() => done({ ok: true, value: source() })),
    compressions: nodeCompressions,
    setAside: '',
    clear: () => clear(disk),
    onFront: onOpen,
    onPromoted() {
      const text = withFile(disk, `${DIRECTORY}/${IDENTITY_FILE}`, (file) =>
        fromUtf8(file.view(0, file.size)),
      );
      const { node, cluster, identity } = JSON.parse(text);
      Node.open({ ...front, id: node, members: [], cluster, identity, onFailure }, (opened) =>
        opened.ok ? onOpen(opened.value) : onFailure(opened.error),
      );
    },
    onFailure,
  });
}

/** Deletes what an interrupted promotion has put into the directory. */
function clear(disk: Disk): void {
  for (const name of disk.list(DIRECTORY)) {
    if (name === STANDBY_DIRECTORY || name === PROMOTED_FILE) continue;
    const path = `${DIRECTORY}/${name}`;
    if (isDirectory(disk, path)) removeTree(disk, path);
    else disk.remove(path);
  }
}

export interface Promotion {
  readonly standbys: number;
  /** Asked before each run of the tool. */
  readonly isPrimaryLost: () => boolean;
  readonly onRefused: (why: string) => void;
}

/** Repeats `envelopedb promote` until it succeeds, as its operator does. */
export async function promoteStandby(environment: LabEnvironment, promotion: Promotion): Promise<Promoted> {
  const { clock, network, random } = environment;
  for (;;) {
    const steps = promote({
      ...{ clock, network, random, secrets: simSecrets(clock, random) },
      nodes: addressesOf('standby', promotion.standbys),
      without: [],
      primary: [],
      isPrimaryLost: promotion.isPrimaryLost(),
      waitMs: WAIT_MS,
      onProgress() {},
    });
    const outcome = await new Promise<Outcome<Promoted>>((resolve) =>
      runSteps(steps, clock, () => null, resolve),
    );
    if (outcome.ok && outcome.value.unannounced === null) return outcome.value;
    if (outcome.ok) promotion.onRefused(`the old primary cannot be told, since ${outcome.value.unannounced}`);
    else if (outcome.error instanceof EnvelopeError && outcome.error.code !== 'ASSERTION')
      promotion.onRefused(outcome.error.message);
    else throw outcome.error;
    await sleep(environment, REPEAT_MS);
  }
}
