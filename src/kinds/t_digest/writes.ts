/** TDIGEST.CREATE, TDIGEST.RESET, TDIGEST.ADD and TDIGEST.MERGE. */

import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, type Invalid, invalid, isWord, wrongCount } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast, oneKey, writesKey } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { parseDouble, parseIndex } from '../collection/member_arguments.ts';
import { StoredCollection } from '../collection/stored_collection.ts';
import { COMPRESSION_MAX, emptySummary, Nodes } from './nodes.ts';
import {
  addValues,
  DIGEST_LAYOUT,
  distributionOf,
  existingDigest,
  saveNodes,
  summaryIn,
} from './stored_digest.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'digest-create': OfKey & { readonly compression: number };
    'digest-reset': OfKey;
    'digest-add': OfKey & { readonly values: readonly number[] };
    /** The first key is the destination. */
    'digest-merge': OfKeys & { readonly compression: number | null; readonly overrides: boolean };
  }
}

export const WRITES = writesKey('sketches', 'tdigest');
export const POINT_WRITE = { is: 'point-write' } as const;
const DEFAULT_COMPRESSION = 100;
const WRONG_KEYWORD = invalid('T-Digest: wrong keyword');

export const DIGEST_WRITES = [
  define('digest-create', {
    commands: {
      'TDIGEST.CREATE': {
        ...fast(WRITES),
        help: ['key [COMPRESSION n]', 'Creates a t-digest, which estimates quantiles'],
        args: [1, 3],
        parse: parseCreate,
      },
    },
    ...POINT_WRITE,
    label: 'tdigest.create',
    fields: { ...field.ofKey, compression: field.number },
    *run(keys, write) {
      if (StoredCollection.find(keys, write, DIGEST_LAYOUT))
        throw new Refused('T-Digest: key already exists');
      const stored = StoredCollection.create(keys, write, DIGEST_LAYOUT);
      yield* saveNodes(stored, new Nodes(emptySummary(write.compression)));
      return OK;
    },
  }),
  define('digest-reset', {
    commands: {
      'TDIGEST.RESET': {
        ...fast(WRITES),
        help: ['key', 'Empties a t-digest'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'digest-reset', bucket, key })),
      },
    },
    ...POINT_WRITE,
    label: 'tdigest.reset',
    isBlind: () => true,
    freesSpace: true,
    fields: field.ofKey,
    *run(keys, write) {
      const stored = existingDigest(keys, write);
      yield* saveNodes(stored, new Nodes(emptySummary(summaryIn(stored.extra).compression)));
      return OK;
    },
  }),
  define('digest-add', {
    commands: {
      'TDIGEST.ADD': {
        ...WRITES,
        help: ['key value ...', 'Adds observations to a t-digest'],
        args: [2, ANY],
        parse: parseAdd,
      },
    },
    ...POINT_WRITE,
    label: 'tdigest.add',
    isBlind: () => true,
    fields: { ...field.ofKey, values: field.list(field.double) },
    *run(keys, write) {
      yield* addValues(existingDigest(keys, write), write.values);
      return OK;
    },
  }),
  define('digest-merge', {
    commands: {
      'TDIGEST.MERGE': {
        ...WRITES,
        help: ['destination numkeys key ... [COMPRESSION n] [OVERRIDE]', 'Adds t-digests to another'],
        keys: 'carried',
        args: [3, ANY],
        parse: parseMerge,
      },
    },
    ...POINT_WRITE,
    label: 'tdigest.merge',
    fields: { ...field.ofKeys, compression: field.numberOrNull, overrides: field.flag },
    onlyWritesFirstKey: true,
    divide: divideByCopying,
    run: merge,
  }),
];

export function parseCompression(word: Uint8Array): number | Invalid {
  const compression = parseIndex(word);
  if (compression === null) return invalid('T-Digest: error parsing compression parameter');
  if (compression <= 0) return invalid('T-Digest: compression parameter needs to be a positive integer');
  if (compression <= COMPRESSION_MAX) return compression;
  return invalid(
    `T-Digest: compression is ${compression}, the limit is ${COMPRESSION_MAX} (max compression)`,
  );
}

function parseCreate(
  [key, ...option]: readonly Uint8Array[],
  context: CommandContext,
  verb: string,
): ClientCommand {
  if (option.length === 1) return wrongCount(verb);
  if (option.length > 0 && !isWord(option[0], 'COMPRESSION')) return WRONG_KEYWORD;
  const compression = option.length === 0 ? DEFAULT_COMPRESSION : parseCompression(option[1]);
  if (typeof compression !== 'number') return compression;
  return (
    checkKeys([key], context) ?? ask({ type: 'digest-create', bucket: context.bucket, key, compression })
  );
}

function parseAdd(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const values: number[] = [];
  for (let at = 1; at < args.length; at++) {
    const value = parseDouble(args[at]);
    if (value === null) return invalid('T-Digest: error parsing val parameter');
    if (!Number.isFinite(value)) return invalid('T-Digest: val parameter needs to be a finite number');
    // The log would not keep the sign of a zero.
    values.push(value + 0);
  }
  const key = args[0];
  return checkKeys([key], context) ?? ask({ type: 'digest-add', bucket: context.bucket, key, values });
}

function parseMerge(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const count = parseIndex(args[1]);
  if (count === null) return invalid('T-Digest: error parsing numkeys');
  if (count <= 0) return invalid('T-Digest: numkeys needs to be a positive integer');
  if (count > args.length - 2) return wrongCount(verb);
  let compression: number | Invalid | null = null;
  let overrides = false;
  for (let at = 2 + count; at < args.length; at++) {
    if (isWord(args[at], 'OVERRIDE')) overrides = true;
    else if (!isWord(args[at], 'COMPRESSION')) return WRONG_KEYWORD;
    else {
      compression = ++at < args.length ? parseCompression(args[at]) : wrongCount(verb);
      if (typeof compression !== 'number') return compression;
    }
  }
  const keys = [args[0], ...args.slice(2, 2 + count)];
  return (
    checkKeys(keys, context) ??
    ask({ type: 'digest-merge', bucket: context.bucket, keys, compression, overrides })
  );
}

/** As in Redis, the result has no expiry. */
function* merge(keys: LiveKeys, write: RequestOf<'digest-merge'>): Work<Result> {
  const [target, ...named] = write.keys.map((key) => ({ bucket: write.bucket, key }));
  const old = StoredCollection.find(keys, target, DIGEST_LAYOUT);
  const kept = write.overrides ? null : old;
  const sources = kept === null ? named : [target, ...named];
  let [highest, added] = [0, 0];
  for (const source of sources) {
    const { compression, centroids, buffered } = summaryIn(existingDigest(keys, source).extra);
    highest = Math.max(highest, compression);
    added += centroids + buffered;
    yield 4;
  }
  const compression = write.compression ?? (kept === null ? highest : summaryIn(kept.extra).compression);
  const nodes = new Nodes(emptySummary(compression), added);
  for (const source of sources) {
    yield* nodes.compress();
    yield* nodes.add((yield* distributionOf(keys, existingDigest(keys, source))).pairs);
    // Each source makes all centroids be sorted again, which must count towards the limit of a command.
    keys.touchedBytes += nodes.bytes().length;
    yield 4;
  }
  const found = keys.find(target.bucket, target.key);
  yield* saveNodes(new StoredCollection(keys, target, DIGEST_LAYOUT, found, NEVER), nodes);
  return OK;
}
