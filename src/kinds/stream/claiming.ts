/** XCLAIM and XAUTOCLAIM, which give pending entries to another consumer. Both drop those that the stream no longer has. */

import { compareBytes } from '../../codec/bytes.ts';
import { parseInteger } from '../../kv/integer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { fromWallMs } from '../../kv/records/wall_time.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { type Invalid, invalid, isInvalid, isWord, printable } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { AnswerList, AnswerSpace, listResult } from '../collection/answer_list.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { ALL, checkGroup, checkName, OF_GROUP, type OfGroup, WRITE, WRITES } from './command_parts.ts';
import { entryResult } from './entry_fields.ts';
import { Group, idleMs, NOBODY, type Pending } from './group.ts';
import { increased, timeOf } from './stream.ts';
import { adjacentId, type Id, idField, idResult, parseBound, parseId, ZERO_ID } from './stream_id.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'stream-claim': Claim & ClaimOptions & { readonly ids: readonly Id[] };
    'stream-auto-claim': Claim & { readonly start: Id; readonly count: number };
  }
}

interface Claim extends OfGroup {
  readonly consumer: Uint8Array;
  readonly minIdleMs: number;
  /** JUSTID: the answer has no fields, so the claim does not count as a delivery. */
  readonly answersIds: boolean;
}

interface ClaimOptions {
  answersIds: boolean;
  /** FORCE: an entry that is not pending becomes so. */
  isForced: boolean;
  /** TIME, which overrides `idleMs`. */
  deliveredAtMs: number | null;
  idleMs: number;
  /** RETRYCOUNT. */
  deliveries: number | null;
  /** The group advances to this id, if it is not there yet. */
  lastId: Id;
}

const AUTO_COUNT = 100;
/** Redis' bound of COUNT. */
const AUTO_COUNT_MAX = 2n ** 59n - 1n;
/** XAUTOCLAIM examines at most this many pending entries for each that it may claim. */
const ATTEMPTS_PER_CLAIM = 10;
const CLAIM = { ...OF_GROUP, consumer: field.bytes, minIdleMs: field.number, answersIds: field.flag };
const TRAITS = { ...WRITE, answersValues: true, isBlind: ({ answersIds }: Claim) => answersIds } as const;

export const CLAIMING = [
  define('stream-claim', {
    tag: 'stream-claim-v2',
    commands: {
      XCLAIM: {
        ...fast(WRITES),
        help: [
          'key group consumer min-idle-ms id... [IDLE ms] [TIME ms] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]',
          'Gives pending entries to a consumer',
        ],
        args: [5, ANY],
        parse: parseClaim,
      },
    },
    ...TRAITS,
    fields: {
      ...CLAIM,
      ids: field.list(idField),
      isForced: field.flag,
      deliveredAtMs: field.numberOrNull,
      idleMs: field.number,
      deliveries: field.numberOrNull,
      lastId: idField,
    },
    run: (keys, write) => claim(new Claims(keys, write), write),
  }),
  define('stream-auto-claim', {
    tag: 'stream-auto-claim-v2',
    commands: {
      XAUTOCLAIM: {
        ...fast(WRITES),
        help: [
          'key group consumer min-idle-ms start [COUNT count] [JUSTID]',
          'Finds idle pending entries, and gives them to a consumer',
        ],
        args: [5, ANY],
        parse: parseAutoClaim,
      },
    },
    ...TRAITS,
    fields: { ...CLAIM, start: idField, count: field.number },
    run: (keys, write) => autoClaim(new Claims(keys, write), write),
  }),
];

function parseClaim(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, group, consumer] = args;
  const minIdleMs = parseIndex(args[3]);
  if (minIdleMs === null) return invalid('Invalid min-idle-time argument for XCLAIM');
  const ids: Id[] = [];
  for (const word of args.slice(4)) {
    const id = parseId(word);
    if (isInvalid(id)) break;
    ids.push(id);
  }
  const options = parseClaimOptions(args.slice(4 + ids.length));
  if (isInvalid(options)) return options;
  return (
    checkGroup(key, group, context) ??
    checkName(consumer) ??
    ask({
      type: 'stream-claim',
      bucket: context.bucket,
      key,
      group,
      consumer,
      minIdleMs,
      ids,
      ...options,
    })
  );
}

function parseClaimOptions(words: readonly Uint8Array[]): ClaimOptions | Invalid {
  const options: ClaimOptions = {
    answersIds: false,
    isForced: false,
    deliveredAtMs: null,
    idleMs: 0,
    deliveries: null,
    lastId: ZERO_ID,
  };
  for (let at = 0; at < words.length; at++) {
    const word = words[at];
    const hasValue = at + 1 < words.length;
    const numeric = ['IDLE', 'TIME', 'RETRYCOUNT'].find((name) => isWord(word, name));
    if (isWord(word, 'FORCE')) options.isForced = true;
    else if (isWord(word, 'JUSTID')) options.answersIds = true;
    else if (hasValue && numeric !== undefined) {
      const value = parseIndex(words[++at]);
      if (value === null) return invalid(`Invalid ${numeric} option argument for XCLAIM`);
      if (numeric === 'RETRYCOUNT') options.deliveries = value < 0 ? null : value;
      else if (numeric === 'TIME') options.deliveredAtMs = value;
      else [options.idleMs, options.deliveredAtMs] = [value, null];
    } else if (hasValue && isWord(word, 'LASTID')) {
      const lastId = parseId(words[++at]);
      if (isInvalid(lastId)) return lastId;
      options.lastId = lastId;
    } else return invalid(`Unrecognized XCLAIM option '${printable(word)}'`);
  }
  return options;
}

function parseAutoClaim(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, group, consumer] = args;
  const minIdleMs = parseIndex(args[3]);
  if (minIdleMs === null) return invalid('Invalid min-idle-time argument for XAUTOCLAIM');
  const start = parseBound(args[4], 'start');
  if (isInvalid(start)) return start;
  let count = AUTO_COUNT;
  let answersIds = false;
  for (let at = 5; at < args.length; at++) {
    if (at + 1 < args.length && isWord(args[at], 'COUNT')) {
      const given = parseInteger(args[++at]);
      if (given === null || given < 1n || given > AUTO_COUNT_MAX) return invalid('COUNT must be > 0');
      count = Math.min(Number(given), ALL);
    } else if (isWord(args[at], 'JUSTID')) answersIds = true;
    else return SYNTAX_ERROR;
  }
  const { bucket } = context;
  return (
    checkGroup(key, group, context) ??
    checkName(consumer) ??
    ask({
      type: 'stream-auto-claim',
      bucket,
      key,
      group,
      consumer,
      minIdleMs,
      answersIds,
      start,
      count,
    })
  );
}

export function* claim(claims: Claims, write: RequestOf<'stream-claim'>): Work<Result> {
  const { keys, group, nowMs } = claims;
  const givenMs = write.deliveredAtMs;
  const wantedMs =
    givenMs === null
      ? nowMs - write.idleMs
      : givenMs < 0
        ? nowMs
        : Math.max(0, fromWallMs(keys.state, givenMs));
  const deliveredAtMs = wantedMs < 0 || wantedMs > nowMs ? nowMs : wantedMs;
  if (compareBytes(write.lastId, group.position.lastId) > 0)
    group.moveTo({ ...group.position, lastId: write.lastId });
  for (const id of write.ids) {
    const pending = group.findPending(id);
    if (!group.stream.entries.has(id)) {
      if (pending !== null) group.removePending(pending);
    } else if (pending === null ? write.isForced : idleMs(pending, nowMs) >= write.minIdleMs)
      yield* claims.take(id, pending, deliveredAtMs, write.deliveries);
    if (claims.space.isFull) break;
    yield group.takeCost();
  }
  return yield* claims.finish(claims.answer.result());
}

export function* autoClaim(claims: Claims, write: RequestOf<'stream-auto-claim'>): Work<Result> {
  const { group, nowMs, answer, space } = claims;
  const dropped = new AnswerList();
  let pending = group.firstPending(write.start, null);
  for (let left = ATTEMPTS_PER_CLAIM * write.count; pending !== null && left > 0; left--) {
    if (answer.items.length + dropped.items.length === write.count) break;
    if (!group.stream.entries.has(pending.id)) {
      if (dropped.addIfFits(idResult(pending.id), space)) group.removePending(pending);
    } else if (idleMs(pending, nowMs) >= write.minIdleMs)
      yield* claims.take(pending.id, pending, nowMs, null);
    if (space.isFull) break;
    pending = group.firstPending(adjacentId(pending.id, 1), null);
    yield group.takeCost();
  }
  const parts = [idResult(pending?.id ?? ZERO_ID), answer.result(), dropped.result()];
  return yield* claims.finish(listResult(parts));
}

/** The entries that one command claims. */
export class Claims {
  readonly keys: LiveKeys;
  readonly group: Group;
  readonly nowMs: number;
  readonly answer = new AnswerList();
  readonly space: AnswerSpace;
  readonly #claim: RequestOf<'stream-claim' | 'stream-auto-claim'>;
  #owner = NOBODY;

  constructor(
    keys: LiveKeys,
    claim: RequestOf<'stream-claim' | 'stream-auto-claim'>,
    space = new AnswerSpace(),
  ) {
    this.keys = keys;
    this.group = Group.require(keys, claim);
    this.nowMs = timeOf(keys);
    this.space = space;
    this.#claim = claim;
  }

  /** Claims the entry if it fits into the answer. @param deliveries Null: they are counted. */
  *take(id: Id, before: Pending | null, deliveredAtMs: number, deliveries: number | null): Work<void> {
    const { group } = this;
    const { consumer, answersIds } = this.#claim;
    const fields = answersIds ? null : group.stream.entries.get(id);
    const item = fields === null ? idResult(id) : yield* entryResult(id, fields);
    if (!this.answer.addIfFits(item, this.space)) return;
    if (this.#owner === NOBODY) this.#owner = group.activateConsumer(consumer, this.nowMs).number;
    const earlier = before?.deliveries ?? 1;
    const counted = deliveries ?? (answersIds ? earlier : increased(earlier));
    group.setPending({ id, owner: this.#owner, deliveredAtMs, deliveries: counted }, before);
  }

  /** Saves the group, and returns the result. */
  *finish(result: Result): Work<Result> {
    if (this.#owner === NOBODY) this.group.notePoll(this.#claim.consumer, this.nowMs);
    yield* this.group.save();
    return result;
  }
}
