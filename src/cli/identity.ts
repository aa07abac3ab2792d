/**
 * Who a node is. Of one that was added to a running group: a file of JSON in its data directory, made durable before the group is
 * told of it. With the directory goes the identity: a node that lost it can only join anew, under a number of its own, so
 * no vote is ever given twice.
 *
 * `identity` is drawn when the directory is made. `node` and `cluster` are what the group answered; until then they are 0,
 * and asking again is safe: the group knows the identity.
 *
 * Each start writes the file again: after a failed sync, or a kill before one, what it reads may be in the system's memory
 * only, and the node would come back from a power cut as another one.
 */

import { randomInt } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { parseAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import type { AccessOptions } from '../client/seams.ts';
import type { Address } from '../io/network.ts';
import { syncDirectoryNow } from '../io/node/directory_names.ts';
import { attempt } from '../io/node/disk_error.ts';
import { askToJoin } from './joining.ts';

export interface Identity {
  readonly identity: number;
  /** 0: not a member yet. */
  readonly node: number;
  /** See `Hello` in `server/peer_protocol.ts`. */
  readonly cluster: number;
  /** Where each member is reached, by its number, once `envelopedb readdress` has said so; see docs/consensus.md. */
  readonly addresses?: Readonly<Record<string, string>>;
}

const FILE = 'identity.json';
const FOUNDER_FILE = 'founder.json';
const IDENTITY_MAX = 2 ** 47;

export function drawIdentity(): number {
  return randomInt(1, IDENTITY_MAX);
}

/** Null: the directory has none, so its node is one of those that the group was founded with, or it is new. */
export function readIdentity(directory: string): Identity | null {
  const path = `${directory}/${FILE}`;
  if (!existsSync(path)) return null;
  let fields: Partial<Identity>;
  try {
    fields = JSON.parse(readFileSync(path, 'utf8')) as Partial<Identity>;
  } catch (error) {
    throw new EnvelopeError(
      'FORMAT',
      `${path} is not JSON: ${error instanceof Error ? error.message : error}`,
    );
  }
  const { identity, node, cluster, addresses } = fields;
  for (const [name, value] of Object.entries({ identity, node, cluster })) {
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0) {
      throw new EnvelopeError('FORMAT', `${path}: '${name}' is not a whole number`);
    }
  }
  const known = { identity: identity ?? 0, node: node ?? 0, cluster: cluster ?? 0 };
  if (addresses === undefined) return known;
  for (const address of Object.values(addresses ?? { '': null })) {
    if (typeof address === 'string' && parseAddress(address).ok) continue;
    throw new EnvelopeError('FORMAT', `${path}: 'addresses' does not hold addresses`);
  }
  return { ...known, addresses };
}

/**
 * Has the group add this node, unless it did before.
 * @param via Any node of the group.
 * @param self Where the others reach this node.
 */
export async function join(
  directory: string,
  via: Address,
  self: Address,
  access?: AccessOptions,
): Promise<Identity> {
  let known = readIdentity(directory);
  if (known === null) {
    if (existsSync(`${directory}/log`)) {
      throw new EnvelopeError(
        'USAGE',
        `${directory} holds the data of a node that did not join: start it without --join, or begin with --clear`,
      );
    }
    known = { identity: drawIdentity(), node: 0, cluster: 0 };
    writeIdentity(directory, known);
  }
  if (known.node > 0) return known;
  const { identity } = known;
  const joined = { identity, ...(await askToJoin({ identity, via, self, access })) };
  writeIdentity(directory, joined);
  return joined;
}

/**
 * As `join`, of a node whose directory is to be emptied once the group has taken it, and not before: nothing is written
 * here. A node that ends in between is a member without a directory, which must be removed.
 */
export async function joinAnew(via: Address, self: Address, access?: AccessOptions): Promise<Identity> {
  const identity = drawIdentity();
  return { identity, ...(await askToJoin({ identity, via, self, access })) };
}

/**
 * Of the data directory of a node that the group was founded with, durable; drawn when the node is started with it first. In
 * a file of its own, so that such a directory is not taken for that of a node that joined.
 */
export function founderIdentity(directory: string): number {
  const identity = readFounderIdentity(directory) ?? drawIdentity();
  writeJson(directory, FOUNDER_FILE, { identity });
  return identity;
}

/** Null: the directory is new. */
function readFounderIdentity(directory: string): number | null {
  const path = `${directory}/${FOUNDER_FILE}`;
  if (!existsSync(path)) {
    assertNoStore(directory);
    return null;
  }
  let identity: unknown;
  try {
    ({ identity } = JSON.parse(readFileSync(path, 'utf8')) as { identity?: unknown });
  } catch (error) {
    throw new EnvelopeError(
      'FORMAT',
      `${path} is not JSON: ${error instanceof Error ? error.message : error}`,
    );
  }
  if (typeof identity !== 'number' || !Number.isSafeInteger(identity) || identity < 1) {
    throw new EnvelopeError('FORMAT', `${path}: 'identity' is not a whole number above 0`);
  }
  return identity;
}

/** @throws EnvelopeError `STORE` of a log without anything that a node has beside its own. */
function assertNoStore(directory: string): void {
  if (['vote-a', 'vote-b'].some((name) => existsSync(`${directory}/${name}`))) return;
  const log = `${directory}/log`;
  if (!existsSync(log) || !readdirSync(log).some((name) => name.endsWith('.log'))) return;
  throw new EnvelopeError(
    'STORE',
    `${directory} has a log, but no term and vote, nor an identity: it is an embedded store, of which envelopedb repair ` +
      `--as server makes a server, or a node's that has lost them and must be replaced`,
  );
}

/** Durable when it returns. */
export function writeIdentity(directory: string, identity: Identity): void {
  writeJson(directory, FILE, identity);
}

/** Durable when it returns. @throws DiskError */
function writeJson(directory: string, name: string, content: object): void {
  const path = `${directory}/${name}`;
  attempt('write', path, () => {
    const file = openSync(`${path}.new`, 'w');
    try {
      writeFileSync(file, `${JSON.stringify(content)}\n`);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    renameSync(`${path}.new`, path);
    syncDirectoryNow(directory);
  });
}
