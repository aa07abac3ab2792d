/** The commands that `envelopedb undo` sends. Its marks in the log are their entries. */

import { PeerRevision } from '../../base/peer_revision.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import { setUndos } from '../../kv/expiry/undo_leases.ts';
import { lastDeletion, lastDrop } from '../../kv/records/deletion_notes.ts';
import { lentStoreKey } from '../../kv/records/key_space.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { decodeStored, NEVER } from '../../kv/records/stored_value.ts';
import { OK } from '../../kv/requests/answers.ts';
import { divideAndAdd, divideAndList, pick } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Request, RequestOf } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { eachKey, recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, isInvalid, wrongCount } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, family } from '../../protocol/definition.ts';
import { parsePairs } from '../string/many_keys.ts';

const ACTIONS = ['begin', 'renew', 'end'] as const;

declare module '../../kv/requests/request.ts' {
  interface LargeWrites {
    'undo-lease': { readonly run: string; readonly action: (typeof ACTIONS)[number] };
  }
  interface PointReads {
    /** Answers for each key whether it was touched since the run began. With `fails`, a touched key is an error. */
    'undo-touched': OfKeys & { readonly run: string; readonly fails: boolean };
  }
  interface PointWrites {
    /** Says that an undo writes these keys in the same transaction, as what they were or as copies of conflicts. */
    'undo-mark': OfKeys & { readonly run: string; readonly as: 'restored' | 'copies' };
    /** Restores each string whose key is untouched, and answers for each whether it has. */
    'undo-set': OfKeys & { readonly run: string; readonly values: readonly Uint8Array[] };
  }
}

export const UNDO_LEASE_MS = 20 * 60_000;
const KEY_IS_TOUCHED = 'a key has been written or deleted since the undo began';
export const UNDO_HAS_LAPSED = 'no undo of that name is running';
const RUNS_MAX = 64;
const RUN = /^\w{1,32}$/;
const BAD_NAME = 'the name of an undo has 1 to 32 letters and digits';
const OF_LEASE = {
  access: 'write',
  keys: 'none',
  categories: ['write', 'keyspace', 'dangerous'],
  args: [1, 1],
} as const;
const OF_KEYS = { keys: 'all-but-first', args: [2, ANY] } as const;
const READS = { ...OF_KEYS, access: 'read', categories: ['read', 'keyspace'] } as const;
const WRITES = { ...OF_KEYS, access: 'write', categories: ['write', 'keyspace'] } as const;

function withRun(request: (run: string, keys: readonly Uint8Array[], bucket: string) => Request) {
  return ([name, ...keys]: readonly Uint8Array[], context: CommandContext): ClientCommand => {
    const run = fromUtf8(name);
    if (!RUN.test(run)) return invalid(BAD_NAME);
    return checkKeys(keys, context) ?? ask(request(run, keys, context.bucket));
  };
}

function parseSet([name, ...words]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const run = fromUtf8(name);
  if (!RUN.test(run)) return invalid(BAD_NAME);
  if (words.length % 2 !== 0) return wrongCount('UNDO|SET');
  const pairs = parsePairs(words, context);
  return isInvalid(pairs) ? pairs : ask({ type: 'undo-set', bucket: context.bucket, ...pairs, run });
}

const lease = (action: (typeof ACTIONS)[number]) => withRun((run) => ({ type: 'undo-lease', run, action }));
const touched = (fails: boolean) =>
  withRun((run, keys, bucket) => ({ type: 'undo-touched', bucket, keys, run, fails }));
const mark = (as: 'restored' | 'copies') =>
  withRun((run, keys, bucket) => ({ type: 'undo-mark', bucket, keys, run, as }));

export const UNDO_COMMANDS = [
  define('undo-lease', {
    commands: {
      UNDO: {
        ...family('write', {
          BEGIN: {
            ...OF_LEASE,
            help: ['name', 'Has deletions remembered for 20 minutes'],
            parse: lease('begin'),
          },
          RENEW: { ...OF_LEASE, help: ['name', 'Begins those 20 minutes anew'], parse: lease('renew') },
          END: { ...OF_LEASE, help: ['name', 'Ends them'], parse: lease('end') },
          TOUCHED: {
            ...READS,
            help: ['name key [key ...]', 'Whether each key was written or deleted since BEGIN'],
            parse: touched(false),
          },
          CHECK: { ...READS, help: ['name key [key ...]', 'Fails if one was'], parse: touched(true) },
          RESTORES: {
            ...WRITES,
            help: ['name key [key ...]', 'Notes in the log that this transaction restores the keys'],
            parse: mark('restored'),
          },
          SET: {
            ...WRITES,
            keys: 'pairs-after-first',
            args: [3, ANY],
            help: ['name key value [key value ...]', 'Restores the strings whose keys are untouched'],
            parse: parseSet,
          },
          COPIES: {
            ...WRITES,
            help: ['name key [key ...]', 'The same for copies of conflicts'],
            parse: mark('copies'),
          },
        }),
        group: 'buckets',
        help: ['BEGIN|RENEW|END|TOUCHED|CHECK|SET|RESTORES|COPIES name ...', 'The steps of envelopedb undo'],
      },
    },
    is: 'large-write',
    label: 'undo',
    fields: { run: field.text, action: field.oneOf(...ACTIONS) },
    peerRevision: PeerRevision.UndoMarks,
    apply(applying, { run, action }): Result {
      const { state, revision } = applying.keys;
      const { undos = [] } = state.catalogue;
      const own = undos.find((undo) => undo.run === run);
      const untilMs = state.nowMs + UNDO_LEASE_MS;
      if (action === 'end')
        setUndos(
          applying,
          undos.filter((undo) => undo !== own),
        );
      else if (own !== undefined) setUndos(applying, undos.with(undos.indexOf(own), { ...own, untilMs }));
      else if (action === 'renew') return errorResult('invalid', UNDO_HAS_LAPSED);
      else setUndos(applying, [...undos.slice(1 - RUNS_MAX), { run, index: revision, untilMs }]);
      return OK;
    },
  }),
  define('undo-touched', {
    is: 'point-read',
    label: 'undo',
    fields: { ...field.ofKeys, run: field.text, fails: field.flag },
    peerRevision: PeerRevision.UndoMarks,
    divide: (read, group) => (read.fails ? divideAndAdd : divideAndList)(read, group),
    run: findTouched,
  }),
  define('undo-mark', {
    is: 'point-write',
    label: 'undo',
    fields: { ...field.ofKeys, run: field.text, as: field.oneOf('restored', 'copies') },
    peerRevision: PeerRevision.UndoMarks,
    isBlind: () => true,
    divide: divideAndAdd,
    run: (_keys, { keys }) => ({ type: 'count', count: keys.length }),
  }),
  define('undo-set', {
    is: 'point-write',
    label: 'undo',
    fields: { ...field.ofKeys, run: field.text, values: field.list(field.bytes) },
    peerRevision: PeerRevision.UndoMarks,
    divide: (write, group) => ({
      ...divideAndList(write, group),
      parts: group(write.keys).map((at) => ({
        ...write,
        keys: pick(write.keys, at),
        values: pick(write.values, at),
      })),
    }),
    run: setUntouched,
  }),
];

/** Null if the run has lapsed. */
function touchTest(
  { cells, state }: LiveKeys,
  bucket: string,
  run: string,
): ((key: Uint8Array) => boolean) | null {
  const since = state.catalogue.undos?.find((undo) => undo.run === run)?.index;
  if (since === undefined) return null;
  if (lastDrop(cells, bucket) > since) return () => true;
  return (key) => {
    const name = lentStoreKey(bucket, key, 0, key.length);
    const record = cells.peek(name);
    return (record === null ? lastDeletion(cells, name) : decodeStored(record).revision) > since;
  };
}

function* findTouched(live: LiveKeys, { bucket, keys, run, fails }: RequestOf<'undo-touched'>): Work<Result> {
  const isTouched = touchTest(live, bucket, run);
  if (isTouched === null) return errorResult('invalid', UNDO_HAS_LAPSED);
  const items: Result[] = [];
  for (const key of keys) {
    const value = isTouched(key);
    if (!fails) items.push({ type: 'flag', value });
    else if (value) return errorResult('invalid', KEY_IS_TOUCHED);
    yield 2 * recordCost(key.length, 0);
  }
  return fails ? { type: 'count', count: keys.length } : { type: 'list', items };
}

function* setUntouched(live: LiveKeys, { bucket, keys, values, run }: RequestOf<'undo-set'>): Work<Result> {
  const isTouched = touchTest(live, bucket, run);
  if (isTouched === null) return errorResult('invalid', UNDO_HAS_LAPSED);
  const items: Result[] = [];
  yield* eachKey(live, keys, (key, at) => {
    const value = !isTouched(key);
    if (value) live.put(bucket, key, values[at], NEVER);
    items.push({ type: 'flag', value });
    return null;
  });
  return { type: 'list', items };
}
