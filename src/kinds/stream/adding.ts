/** XADD and XTRIM, which share their options. */

import { compareBytes } from '../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { NO_VALUE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import {
  checkKeys,
  checkValue,
  type Invalid,
  invalid,
  isInvalid,
  isWord,
  NOT_AN_INTEGER,
  wrongCount,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { countResult } from '../collection/answer_list.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import type { Tree } from '../collection/tree.ts';
import { ALL, BLIND_WRITE, WRITES } from './command_parts.ts';
import { packFields } from './entry_fields.ts';
import { derivedId, parseSender, type Sender } from './idempotency.ts';
import { type Message, Producers } from './producers.ts';
import { POLICY_USAGE, type Policy, policyField, policyOf, References } from './references.ts';
import { idTimeOf, increased, Stream } from './stream.ts';
import {
  adjacentId,
  HALF_BYTES,
  type Id,
  INVALID_ID,
  idAt,
  idOrNullField,
  idResult,
  isSign,
  isZero,
  msOf,
  parseId,
} from './stream_id.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'stream-add': OfKey &
      Trimming & {
        /** Null: it is generated. */
        readonly id: Id | null;
        /** Only the milliseconds of `id` count. */
        readonly generatesSequence: boolean;
        /** See `entry_fields.ts`. */
        readonly fields: Uint8Array;
        readonly createsStream: boolean;
      };
    'stream-trim': OfKey & Trimming;
    /** These trim by a policy other than `keep`. */
    'stream-add-by-policy': PointWrites['stream-add'] & { readonly policy: Policy };
    'stream-trim-by-policy': PointWrites['stream-trim'] & { readonly policy: Policy };
    /** It adds nothing if the stream knows the message. */
    'stream-add-once': PointWrites['stream-add'] & Sender & { readonly policy: Policy };
  }
}

type Addition = RequestOf<'stream-add' | 'stream-add-by-policy' | 'stream-add-once'>;

type Trim = Addition | RequestOf<'stream-trim'>;

/** At most one of `maxLength` and `minId` is set. */
interface Trimming {
  maxLength: number | null;
  minId: Id | null;
  /** The most entries that approximate trimming removes. Null: trimming is exact. */
  approximateLimit: number | null;
}

interface Options extends Trimming {
  createsStream: boolean;
  policy: Policy | undefined;
  sender: Sender | null;
  /** The position of the first argument after the options. */
  end: number;
}

// Approximate trimming removes about as many entries at a time as a node of Redis holds. These decide what a log entry does: never change them.
export const NODE_ENTRIES = 100;
const NODE_BYTES = 4096;
const ENTRY_OVERHEAD_BYTES = 8;
const DEFAULT_TRIM_LIMIT = 100 * NODE_ENTRIES;
const TRIMMING = {
  maxLength: field.numberOrNull,
  minId: idOrNullField,
  approximateLimit: field.numberOrNull,
};
const ADDED = {
  ...field.ofKey,
  id: idOrNullField,
  generatesSequence: field.flag,
  fields: field.bytes,
  createsStream: field.flag,
  ...TRIMMING,
};
const TRIM_USAGE = `MAXLEN|MINID [=|~] threshold [LIMIT count] ${POLICY_USAGE}`;

export const ADDING = [
  define('stream-add', {
    tag: 'stream-add-v2',
    commands: {
      XADD: {
        ...fast(WRITES),
        help: [
          `key [NOMKSTREAM] [IDMP producer id|IDMPAUTO producer] [${TRIM_USAGE}] *|id field value...`,
          'Appends an entry to a stream',
        ],
        args: [4, ANY],
        parse: parseAdd,
      },
    },
    ...BLIND_WRITE,
    fields: ADDED,
    run: add,
  }),
  define('stream-trim', {
    tag: 'stream-trim-v2',
    commands: {
      XTRIM: {
        ...WRITES,
        help: [`key ${TRIM_USAGE}`, "Removes a stream's oldest entries"],
        args: [3, ANY],
        parse: parseTrim,
      },
    },
    ...BLIND_WRITE,
    fields: { ...field.ofKey, ...TRIMMING },
    run: trim,
  }),
  define('stream-add-by-policy', { ...BLIND_WRITE, fields: { ...ADDED, policy: policyField }, run: add }),
  define('stream-add-once', {
    ...BLIND_WRITE,
    fields: { ...ADDED, policy: policyField, producer: field.bytes, idempotencyId: field.bytesOrNull },
    run: add,
  }),
  define('stream-trim-by-policy', {
    ...BLIND_WRITE,
    fields: { ...field.ofKey, ...TRIMMING, policy: policyField },
    *run(keys, write) {
      const stream = Stream.open(keys, write);
      const count = yield* trimByPolicy(stream, write);
      if (count > 0) yield* stream.save();
      return countResult(count);
    },
  }),
];

function parseAdd(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const options = parseOptions(args, verb);
  if (isInvalid(options)) return options;
  const { end, createsStream, sender, maxLength, minId, approximateLimit } = options;
  const words = args.length - end - 1;
  if (words < 2 || words % 2 === 1) return wrongCount(verb);
  const id = parseNewId(args[end]);
  if (id !== null && isInvalid(id)) return id;
  const generatesSequence = id !== null && endsWithStar(args[end]);
  if (id !== null && !generatesSequence && isZero(id))
    return invalid('The ID specified in XADD must be greater than 0-0');
  if (id !== null && sender !== null)
    return invalid('syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs');
  const [key] = args;
  const fields = packFields(args, end + 1);
  const request = {
    type: 'stream-add',
    bucket: context.bucket,
    key,
    id,
    generatesSequence,
    fields,
    createsStream,
    maxLength,
    minId,
    approximateLimit,
  } as const;
  const policy = specialPolicy(options);
  const refusal = checkKeys([key], context) ?? checkValue(fields, context);
  if (refusal !== null) return refusal;
  if (sender !== null)
    return ask({ ...request, type: 'stream-add-once', policy: policy ?? 'keep', ...sender });
  return ask(policy === null ? request : { ...request, type: 'stream-add-by-policy', policy });
}

/** Null if the command does the same without one. */
function specialPolicy(options: Options): Policy | null {
  const { policy } = options;
  return policy === undefined || policy === 'keep' || !trims(options) ? null : policy;
}

/** Null for `*`. `ms-*` gives the first id of that millisecond. */
function parseNewId(word: Uint8Array): Id | Invalid | null {
  if (isSign(word, '*')) return null;
  if (!endsWithStar(word)) return parseId(word);
  const dash = word.indexOf('-'.charCodeAt(0));
  return dash === word.length - 2 ? parseId(word.subarray(0, dash)) : INVALID_ID;
}

function endsWithStar(word: Uint8Array): boolean {
  return word[word.length - 1] === '*'.charCodeAt(0);
}

function parseTrim(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const options = parseOptions(args, verb);
  if (isInvalid(options)) return options;
  const { maxLength, minId, approximateLimit } = options;
  const [key] = args;
  const trimming = { bucket: context.bucket, key, maxLength, minId, approximateLimit };
  const policy = specialPolicy(options);
  return (
    checkKeys([key], context) ??
    ask(
      policy === null
        ? { type: 'stream-trim', ...trimming }
        : { type: 'stream-trim-by-policy', ...trimming, policy },
    )
  );
}

/** XADD's options end at its id. */
function parseOptions(args: readonly Uint8Array[], verb: string): Options | Invalid {
  const options: Options = {
    maxLength: null,
    minId: null,
    approximateLimit: null,
    createsStream: true,
    policy: undefined,
    sender: null,
    end: 1,
  };
  let limit: number | null = null;
  for (let at = 1; at < args.length; options.end = ++at) {
    const word = args[at];
    const more = args.length - at - 1;
    if (more > 0 && (isWord(word, 'MAXLEN') || isWord(word, 'MINID'))) {
      if (trims(options))
        return invalid('syntax error, MAXLEN and MINID options at the same time are not compatible');
      const isApproximate = more > 1 && isSign(args[at + 1], '~');
      if (isApproximate) options.approximateLimit = DEFAULT_TRIM_LIMIT;
      at += isApproximate || (more > 1 && isSign(args[at + 1], '=')) ? 2 : 1;
      const refusal = parseThreshold(options, word, args[at]);
      if (refusal !== null) return refusal;
    } else if (more > 0 && isWord(word, 'LIMIT')) {
      limit = parseIndex(args[++at]);
      if (limit === null) return NOT_AN_INTEGER;
      if (limit < 0) return invalid('The LIMIT argument must be >= 0.');
    } else if (options.policy === undefined && policyOf(word) !== undefined) options.policy = policyOf(word);
    else if (verb === 'XTRIM') return SYNTAX_ERROR;
    else if (isWord(word, 'NOMKSTREAM')) options.createsStream = false;
    else if ((more > 1 && isWord(word, 'IDMP')) || (more > 0 && isWord(word, 'IDMPAUTO'))) {
      if (options.sender !== null) return invalid('syntax error, IDMP/IDMPAUTO specified multiple times');
      const words = args.slice(at, at + (isWord(word, 'IDMP') ? 3 : 2));
      const sender = parseSender(words);
      if (isInvalid(sender)) return sender;
      options.sender = sender;
      at += words.length - 1;
    } else if (parseNewId(word) === INVALID_ID) return INVALID_ID;
    else break;
  }
  if (limit !== null && limit > 0 && !trims(options))
    return invalid('syntax error, LIMIT cannot be used without specifying a trimming strategy');
  if (verb === 'XTRIM' && !trims(options))
    return invalid('syntax error, XTRIM must be called with a trimming strategy');
  if (limit === null) return options;
  if (options.approximateLimit === null)
    return invalid('syntax error, LIMIT cannot be used without the special ~ option');
  options.approximateLimit = limit === 0 ? ALL : limit;
  return options;
}

function parseThreshold(trimming: Trimming, strategy: Uint8Array, threshold: Uint8Array): Invalid | null {
  if (isWord(strategy, 'MAXLEN')) {
    trimming.maxLength = parseIndex(threshold);
    if (trimming.maxLength === null) return NOT_AN_INTEGER;
    return trimming.maxLength < 0 ? invalid('The MAXLEN argument must be >= 0.') : null;
  }
  const minId = parseId(threshold);
  if (isInvalid(minId)) return minId;
  trimming.minId = minId;
  return null;
}

function trims({ maxLength, minId }: Trimming): boolean {
  return maxLength !== null || minId !== null;
}

export function* trim(keys: LiveKeys, write: RequestOf<'stream-trim'>, round = toWholeNodes): Work<Result> {
  const stream = Stream.open(keys, write);
  const count = countTrimmed(stream.entries, write, round);
  if (count === 0) return ZERO;
  yield* stream.entries.removeRange(0, count);
  yield* stream.save();
  return countResult(count);
}

export function* add(keys: LiveKeys, write: Addition, round = toWholeNodes): Work<Result> {
  const stream = write.createsStream ? Stream.open(keys, write) : Stream.find(keys, write);
  if (stream === null) return NO_VALUE;
  const once = 'producer' in write ? yield* openProducers(stream, write, idTimeOf(keys)) : null;
  const known = once?.producers.find(once.message);
  if (known) return idResult(known);
  const id = chooseId(stream.lastId, write, idTimeOf(keys));
  once?.producers.add(once.message, id);
  stream.entries.set(id, write.fields);
  stream.lastId = id;
  stream.entriesAdded = increased(stream.entriesAdded);
  const isByPolicy = 'policy' in write && write.policy !== 'keep';
  const trimmed = isByPolicy
    ? yield* trimByPolicy(stream, write)
    : countTrimmed(stream.entries, write, round);
  if (trimmed > 0) {
    if (!isByPolicy) yield* stream.entries.removeRange(0, trimmed);
    stream.noteEvent('xtrim');
  }
  yield* stream.save();
  return idResult(id);
}

function* openProducers(
  stream: Stream,
  write: RequestOf<'stream-add-once'>,
  nowMs: number,
): Work<{ producers: Producers; message: Message }> {
  const idempotencyId = write.idempotencyId ?? (yield* derivedId(write.fields));
  return { producers: new Producers(stream, nowMs), message: { producer: write.producer, idempotencyId } };
}

function chooseId(lastId: Id, { id, generatesSequence }: Addition, nowMs: number): Id {
  if (id === null ? nowMs > msOf(lastId) : compareBytes(id, lastId) > 0) return id ?? idAt(nowMs);
  const next = adjacentId(lastId, 1);
  if (next === null)
    throw new Refused('The stream has exhausted the last possible ID, unable to add more items');
  if (id === null) return next;
  if (generatesSequence && id.every((byte, at) => at >= HALF_BYTES || byte === next[at])) return next;
  throw new Refused('The ID specified in XADD is equal or smaller than the target stream top item');
}

/** How many of the oldest entries go. It never depends on the tree's shape. */
function countTrimmed(entries: Tree, write: Trim, round: typeof toWholeNodes): number {
  const { maxLength, minId, approximateLimit } = write;
  const excess = minId === null ? Math.max(0, entries.size - (maxLength ?? ALL)) : entries.rankOf(minId);
  if (approximateLimit === null || excess === 0) return excess;
  return round(Math.min(excess, approximateLimit), entries, write);
}

/** Rounds down what approximate trimming removes. */
function toWholeNodes(allowed: number, entries: Tree, write: Trim): number {
  if (allowed === entries.size) return allowed;
  // XADD takes its own entry as typical, which saves a lookup.
  const entryBytes = 'fields' in write ? write.fields.length : entries.at(0).valueLength;
  const step = Math.min(NODE_ENTRIES, Math.floor(NODE_BYTES / (ENTRY_OVERHEAD_BYTES + entryBytes)) || 1);
  return allowed - (allowed % step);
}

/** Looks at each entry, so `~` only limits how many it looks at. Returns how many it has removed. @throws Refused if they are too many. */
function* trimByPolicy(stream: Stream, write: Trimming & { readonly policy: Policy }): Work<number> {
  const { entries } = stream;
  const { minId, maxLength, approximateLimit } = write;
  const excess = minId === null ? entries.size - (maxLength ?? ALL) : entries.rankOf(minId);
  if (excess <= 0) return 0;
  const references = yield* References.open(stream, write.policy);
  // For MAXLEN, later entries go instead of the spared ones.
  const candidates = Math.min(minId === null ? entries.size : excess, approximateLimit ?? ALL);
  let [removed, spared] = [0, 0];
  while (removed < excess && removed + spared < candidates) {
    const id = entries.at(spared).key();
    if (references.sparesFrom(id)) break;
    if (yield* references.release(id)) {
      removed++;
      entries.delete(id);
    } else spared++;
    yield entries.takeCost();
  }
  return removed;
}
