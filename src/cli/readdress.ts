/**
 * `envelopedb readdress DIR --peers LIST`: gives a stopped node new addresses for its whole group.
 *
 * Member addresses are part of the Raft log, which must not be rewritten. So the new ones go into `identity.json`, which is
 * replaced atomically. They override the addresses in the log, and the next membership change records them. The cluster id
 * is derived from the new list, so nodes with the new list and nodes without it refuse each other.
 */
import { basename, dirname } from 'node:path';
import { type Address, formatAddress, type Parsed, parseAddresses, storedAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import { utf8 } from '../codec/bytes.ts';
import { crc32 } from '../codec/crc32.ts';
import type { Network } from '../io/network.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { type DirectoryLock, lockDirectory } from '../io/node/directory_lock.ts';
import { GuardedDisk } from '../io/node/guarded_disk.ts';
import { NodeLogger } from '../io/node/logger.ts';
import { NodeRandom } from '../io/node/random.ts';
import { Node } from '../server/node/node.ts';
import { nodeNumberOf } from '../tools/inspect/stored_votes.ts';
import { given } from './given.ts';
import { founderIdentity, type Identity, readIdentity, writeIdentity } from './identity.ts';
import { assertStore, offlineDisk } from './store_directory.ts';

/** Returns the text to print. */
export async function runReaddress(directory: string, peers: string): Promise<string> {
  const list = given('--peers', parsePeers(peers));
  assertStore(offlineDisk(), directory);
  const lock = lockDirectory(directory);
  try {
    const known = identityOf(directory);
    const members = await membersIn(directory, known, lock);
    const addresses = match(list, members, directory);
    const self = addresses.get(known.node);
    if (self === undefined) {
      throw new EnvelopeError(
        'USAGE',
        `${directory} is that of node ${known.node}, which has left its cluster`,
      );
    }
    const text = [...addresses].map(([id, address]) => `${id}=${storedAddress(address)}`).join(',');
    const stored = Object.fromEntries([...addresses].map(([id, address]) => [id, storedAddress(address)]));
    writeIdentity(directory, { ...known, cluster: crc32(utf8(text)), addresses: stored });
    return describe(directory, known.node, self);
  } finally {
    lock.release();
  }
}

interface Member {
  readonly id: number;
  readonly address: string;
}

interface ListedPeer {
  /** The member's id, or null if the list gives none and the member is identified by its position. */
  readonly id: number | null;
  readonly address: Address;
}

/** Parses a list of `id=host:port`, or of plain `host:port`. */
function parsePeers(text: string): Parsed<readonly ListedPeer[]> {
  const ids: (number | null)[] = [];
  const addresses = parseAddresses(
    text.replace(/(^|[\s,])(?:(\d+)=)?(?=[^\s,])/g, (_match, before: string, id: string | undefined) => {
      ids.push(id === undefined ? null : Number(id));
      return before;
    }),
  );
  if (!addresses.ok) return addresses;
  return { ok: true, value: addresses.value.map((address, at) => ({ id: ids[at] ?? null, address })) };
}

/** @throws EnvelopeError `USAGE` if the directory does not belong to a node. */
function identityOf(directory: string): Identity {
  const known = readIdentity(directory);
  if (known !== null && known.node > 0) return known;
  const node = nodeNumberOf(offlineDisk(), directory);
  if (node !== null) return { identity: founderIdentity(directory), node, cluster: 0 };
  throw new EnvelopeError('USAGE', `${directory} is not that of a node that has belonged to a cluster`);
}

/** Reads the members by opening the node without a network and closing it again. */
async function membersIn(
  directory: string,
  { node: id, identity, addresses = {} }: Identity,
  lock: DirectoryLock,
): Promise<readonly Member[]> {
  const node = await new Promise<Node>((resolve, reject) => {
    Node.open(
      {
        id,
        identity,
        members: [],
        addresses: new Map(Object.entries(addresses).map(([member, address]) => [Number(member), address])),
        listen: { host: 'localhost', port: 0 },
        directory,
        disk: new GuardedDisk(offlineDisk(), lock),
        clock: new NodeClock(),
        network: NO_NETWORK,
        random: new NodeRandom(),
        logger: new NodeLogger({ level: 'silent' }),
        store: { compressions: nodeCompressions },
        onFailure: reject,
      },
      (outcome) => (outcome.ok ? resolve(outcome.value) : reject(outcome.error)),
    );
  });
  const { members } = node.replica.raft.configuration;
  const isDamaged = node.groupLog.damagedCount > 0 || node.store.quarantined.length > 0;
  await new Promise<void>((resolve, reject) =>
    node.stop((error) => (error === null ? resolve() : reject(error))),
  );
  if (isDamaged) {
    const what = `${directory} is damaged (see envelopedb verify): start the node where it was, and let the others repair it`;
    throw new EnvelopeError('STORE', what);
  }
  return members;
}

const NO_NETWORK: Network = {
  listen: () => ({ port: 0, close: () => {} }),
  connect: (_address, handler) => ({
    remote: 'nobody',
    handler,
    bufferedBytes: 0,
    write: () => true,
    pause: () => {},
    resume: () => {},
    close: () => {},
    destroy: () => {},
  }),
};

/** @throws EnvelopeError `USAGE` unless the list names exactly the members, each once. */
function match(
  list: readonly ListedPeer[],
  members: readonly Member[],
  directory: string,
): ReadonlyMap<number, Address> {
  if (members.length === 0) {
    throw new EnvelopeError(
      'USAGE',
      `${directory} knows of no node that has joined or left its cluster. When that is so of all its nodes, start them with ` +
        'the new --peers, in the order of the old; when it is only this one, it is behind, and must be replaced',
    );
  }
  const isByPosition = list.every(({ id }) => id === null);
  const addresses = new Map<number, Address>();
  for (const [at, { id, address }] of list.entries())
    addresses.set(id ?? (isByPosition ? members[at]?.id : null) ?? 0, address);
  const isWhole = list.length === members.length && members.every(({ id }) => addresses.has(id));
  if (isWhole) return new Map([...addresses].sort(([a], [b]) => a - b));
  const known = members.map(({ id, address }) => `${id}=${address}`).join(',');
  throw new EnvelopeError(
    'USAGE',
    `--peers must give each member of the cluster its address, and nobody else; ${directory} knows ${known}`,
  );
}

function describe(directory: string, node: number, address: Address): string {
  const { host, port } = address;
  const parent = dirname(directory);
  const place = `${parent}/node-${port}`;
  const move = basename(directory) === `node-${port}` ? '' : `  mv ${directory} ${place}\n`;
  return (
    `node ${node} is reached at ${formatAddress(address)} from now on. When all directories of the cluster have the new list:\n` +
    `${move}  envelopedb node ${port} --host ${host} --data ${parent}\n`
  );
}
