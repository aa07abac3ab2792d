/** Hashes: maps from fields to values. */

import type { Kind } from '../../protocol/definition.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { HASH_CHANGES } from './changes.ts';
import { HASH_COUNTERS } from './counters.ts';
import { HASH_EXCHANGE } from './exchange.ts';
import { HASH_EXPIRY } from './expiry_commands.ts';
import { HASH_LISTINGS } from './listings.ts';
import { HASH_READS } from './reads.ts';
import { Hash } from './stored_hash.ts';
import { HASH_WRITES } from './writes.ts';

export const HASH: Kind = {
  value: collectionKind('hash', ['listpack', 'hashtable']),
  definitions: [...HASH_WRITES, ...HASH_COUNTERS, ...HASH_READS, ...HASH_LISTINGS],
  exchange: HASH_EXCHANGE,
  changes: HASH_CHANGES,
};

/** A hash of which some field has an expiry. To clients it is a hash like any other. */
export const TIMED_HASH: Kind = {
  value: {
    ...collectionKind('timedHash', ['listpackex', 'hashtable']),
    name: 'hash',
    isVariant: true,
    sweepMembers: (keys, key, found, membersMax) =>
      new Hash(keys, key, found).sweep(membersMax, found.revision),
    nextExpiry: (keys, key, found) => new Hash(keys, key, found).nextExpiryMs,
    restoreMembers: (keys, key, found, walk) =>
      new Hash(keys, key, found).restoreExpiries(walk, found.revision),
    shiftTimes: (keys, key, byMs, jumpedMs) => new Hash(keys, key).shiftExpiries(byMs, jumpedMs),
  },
  definitions: HASH_EXPIRY,
  changes: HASH_CHANGES,
};
