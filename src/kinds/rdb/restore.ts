/**
 * RESTORE. The node that receives it turns the payload into ordinary writes, and the log holds those. So what an entry writes does
 * not depend on which encodings a replica can read. That cannot pause, so a large payload goes to `restore_packed.ts`.
 */

import { mayUse, PeerRevision } from '../../base/peer_revision.ts';
import { size } from '../../base/sizes.ts';
import { utf8 } from '../../codec/bytes.ts';
import { parseInteger } from '../../kv/integer.ts';
import { formOf, highestPeerRevision, isPointWrite } from '../../kv/operations/operation.ts';
import { nested } from '../../kv/operations/request_codec.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { bytesOfFields, type PointWrite } from '../../kv/requests/request.ts';
import { failureOfCommand, runPoints } from '../../kv/transactions/transaction.ts';
import type { Work } from '../../kv/work.ts';
import {
  checkKeys,
  type Invalid,
  invalid,
  isInvalid,
  isWord,
  NOT_AN_INTEGER,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, type Documented, define, writesKey } from '../../protocol/definition.ts';
import { toBuffer } from './key_writes.ts';
import { OVER_BUDGET, RdbError, type ReadBudget } from './rdb_input.ts';
import { readPayload } from './read_rdb.ts';
import { checkType, laterRevision } from './restore_packed.ts';
import { BAD_FORMAT, describeDamage, notWhole, replaceKey, writeOf } from './restored_key.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** The writes name only this key, and the first replaces it. */
    'restore-payload': OfKey & { readonly replaces: boolean; readonly writes: readonly PointWrite[] };
  }
}

/** A longer payload is not even tried. */
const PARSED_BYTES_MAX = size('parsed-payload-bytes', 128 * 1024, 32);
/** Parsing cannot pause, so these bound a turn of the event loop. */
const BYTES_MAX = 4 * 1024 * 1024;
const ITEMS_MAX = 50_000;
/** Parsing a command takes as long as this many of its words. */
const COMMAND_ITEMS = 5;
/** Never reaches a client: such a payload is packed. */
const TOO_LARGE = invalid('the payload is too large to parse at once');
/** Expanding and copying this many bytes takes as long as reading an item. */
const BYTES_PER_ITEM = 128;
/** A payload is costly if it has this many more items than it could hold without compression. */
const FREE_ITEMS = 32;
const FREQUENCY_MAX = 255;

const COMMAND: Documented = {
  ...writesKey('keyspace', 'keyspace'),
  categories: ['write', 'keyspace', 'dangerous'],
  help: ['key ms payload [REPLACE] [ABSTTL]', "Creates a key from the answer of Redis' DUMP"],
  args: [3, ANY],
  parse,
};

export const RESTORE = define('restore-payload', {
  // MIGRATE sends the second name from a Redis Cluster.
  commands: { RESTORE: COMMAND, 'RESTORE-ASKING': COMMAND },
  is: 'point-write',
  fields: { ...field.ofKey, replaces: field.flag, writes: field.list(nested(isPointWrite, 'RESTORE')) },
  peerRevision: ({ writes }) => highestPeerRevision(writes),
  isBlind: () => true,
  // All replicas must count the same, so a write's name counts as the log has it.
  wholeValueBytes: (_keys, { writes }) =>
    writes.reduce(
      (bytes, write) => bytes + formOf(write).tag.length - write.type.length,
      bytesOfFields(writes),
    ),
  run: (keys, restore) => replaceKey(keys, restore, (drafted) => build(drafted, restore.writes)),
});

interface Options {
  readonly replaces: boolean;
  readonly expiryVerb: string;
}

function parse(
  [key, time, payload, ...words]: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  // The commands of a TXN are all parsed in one turn.
  const verbs = context.used.map(({ verb }) => verb);
  if (verbs.includes('TXN') && verbs.filter((verb) => verb.startsWith('RESTORE')).length > 1)
    return invalid('a TXN takes only one RESTORE; use MULTI');
  const options = parseOptions(words);
  if (isInvalid(options)) return options;
  const ms = parseInteger(time);
  if (ms === null) return NOT_AN_INTEGER;
  if (ms < 0) return invalid('Invalid TTL value, must be >= 0');
  const expiry = ms > 0 ? [[utf8(options.expiryVerb), key, time]] : [];
  const budget = { expandedBytes: BYTES_MAX, items: ITEMS_MAX };
  const isLong = payload.length > PARSED_BYTES_MAX.value;
  const commands =
    checkKeys([key], context) ?? (isLong ? TOO_LARGE : commandsOf(key, payload, budget, context));
  const isPacked = commands === TOO_LARGE;
  const parsed = isPacked ? (checkType(payload, context) ?? []) : commands;
  const writes = isInvalid(parsed) ? parsed : writesOf([...parsed, ...expiry], context);
  const named = { bucket: context.bucket, key, replaces: options.replaces };
  const command = isInvalid(writes)
    ? writes
    : ask(
        isPacked
          ? {
              type: 'restore-packed',
              ...named,
              writes,
              payload,
              ...laterRevision(payload),
              ...deadlineRevision(context),
            }
          : { type: 'restore-payload', ...named, writes },
      );
  const items = ITEMS_MAX - budget.items + (BYTES_MAX - budget.expandedBytes) / BYTES_PER_ITEM;
  return items > FREE_ITEMS + payload.length / 2 ? { ...command, wasCostly: true } : command;
}

/** The key's deadline, and those of its fields, are parsed by this revision. */
function deadlineRevision(context: CommandContext): { revision: number } | null {
  return mayUse(context, PeerRevision.FixedDeadlines) ? { revision: PeerRevision.FixedDeadlines } : null;
}

function parseOptions(words: readonly Uint8Array[]): Options | Invalid {
  let [replaces, expiryVerb] = [false, 'PEXPIRE'];
  // IDLETIME and FREQ only guide Redis' eviction, and exclude each other.
  let hints = ['IDLETIME', 'FREQ'];
  for (let at = 0; at < words.length; at++) {
    const hint = at + 1 < words.length ? hints.find((name) => isWord(words[at], name)) : undefined;
    if (isWord(words[at], 'REPLACE')) replaces = true;
    else if (isWord(words[at], 'ABSTTL')) expiryVerb = 'PEXPIREAT';
    else if (hint === undefined) return invalid('syntax error');
    else {
      hints = [hint];
      const value = parseInteger(words[++at]);
      if (value === null) return NOT_AN_INTEGER;
      if (hint === 'IDLETIME' && value < 0) return invalid('Invalid IDLETIME value, must be >= 0');
      if (hint === 'FREQ' && (value < 0 || value > FREQUENCY_MAX))
        return invalid(`Invalid FREQ value, must be >= 0 and <= ${FREQUENCY_MAX}`);
    }
  }
  return { replaces, expiryVerb };
}

function writesOf(commands: readonly Uint8Array[][], context: CommandContext): PointWrite[] | Invalid {
  const writes: PointWrite[] = [];
  for (const words of commands) {
    const write = writeOf(words, context);
    if (isInvalid(write)) return write;
    writes.push(write);
  }
  return writes;
}

function commandsOf(
  key: Uint8Array,
  payload: Uint8Array,
  budget: ReadBudget,
  context: CommandContext,
): Uint8Array[][] | Invalid {
  const commands: Uint8Array[][] = [];
  let [bytes, items] = [0, 0];
  try {
    for (const part of readPayload(
      toBuffer(key),
      toBuffer(payload),
      { expiresAtMs: null, nowMs: null, revision: context.commonRevision?.() ?? 0 },
      budget,
    )) {
      if (part.type === 'omission') return invalid(notWhole(part.why));
      bytes += bytesOfFields(part.words);
      items += COMMAND_ITEMS + part.words.length;
      if (bytes > BYTES_MAX || items > ITEMS_MAX) return TOO_LARGE;
      commands.push(part.words);
    }
    // Only a stream may be empty. Any other empty collection would just delete the key.
    return commands.length === 1 && isWord(commands[0][0], 'DEL') ? invalid(BAD_FORMAT) : commands;
  } catch (error) {
    if (!(error instanceof RdbError)) throw error;
    if (error.message === OVER_BUDGET) return TOO_LARGE;
    return invalid(describeDamage(error.message));
  }
}

function* build(keys: LiveKeys, writes: readonly PointWrite[]): Work<void> {
  const results = yield* runPoints(keys, writes);
  const last = results.at(-1);
  if (last?.type === 'error')
    throw new Refused(describeDamage(failureOfCommand(results.length - 1, last.message)));
}
