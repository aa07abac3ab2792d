/**
 * RESTORE. The node that receives it turns the payload into ordinary writes, and the log holds those. So what an entry writes does
 * not depend on which encodings a replica can read.
 */

import { PeerRevision } from '../../base/peer_revision.ts';
import { utf8 } from '../../codec/bytes.ts';
import { parseInteger } from '../../kv/integer.ts';
import { nameOf } from '../../kv/records/key_name.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import { LiveKeys } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { highestPeerRevision, isPointWrite } from '../../kv/requests/operation.ts';
import { bytesOfFields, type PointWrite, type RequestOf } from '../../kv/requests/request.ts';
import { nested } from '../../kv/requests/request_codec.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { Draft } from '../../kv/transactions/draft.ts';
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
import { makeCommand } from '../../protocol/command_table.ts';
import { ANY, type Documented, define, writesKey } from '../../protocol/definition.ts';
import { toBuffer } from './key_writes.ts';
import { WRONG_PAYLOAD } from './payload.ts';
import { OVER_BUDGET, RdbError, type ReadBudget } from './rdb_input.ts';
import { readPayload } from './read_rdb.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** The writes name only this key, and the first replaces it. */
    'restore-payload': OfKey & { readonly replaces: boolean; readonly writes: readonly PointWrite[] };
  }
}

/** Parsing cannot pause, so these bound a turn of the event loop. */
const BYTES_MAX = 4 * 1024 * 1024;
const ITEMS_MAX = 50_000;
/** Parsing a command takes as long as this many of its words. */
const COMMAND_ITEMS = 5;
const TOO_LARGE = invalid(
  `a restored value has at most ${BYTES_MAX} bytes and ${ITEMS_MAX} items; use envelopedb import (max restored bytes)`,
);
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
  peerRevision: ({ writes }) => Math.max(PeerRevision.Payloads, highestPeerRevision(writes)),
  isBlind: () => true,
  wholeValueBytes: (_keys, { writes }) => bytesOfFields(writes),
  run: restore,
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
  const commands = checkKeys([key], context) ?? commandsOf(key, payload, budget);
  const writes = isInvalid(commands) ? commands : writesOf([...commands, ...expiry], context);
  const { replaces } = options;
  const command = isInvalid(writes)
    ? writes
    : ask({ type: 'restore-payload', bucket: context.bucket, key, replaces, writes });
  const items = ITEMS_MAX - budget.items + (BYTES_MAX - budget.expandedBytes) / BYTES_PER_ITEM;
  return items > FREE_ITEMS + payload.length / 2 ? { ...command, wasCostly: true } : command;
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
  for (const [verb, ...args] of commands) {
    // The user needs only the right to RESTORE. Requests may not hold a Buffer, whose `slice` does not copy.
    const command = makeCommand(
      verb,
      args.map((word) => new Uint8Array(word)),
      { ...context, used: [] },
    );
    if (command.verb === 'invalid') return command;
    const request = command.verb === 'ask' ? command.request : null;
    if (request === null || !isPointWrite(request)) return invalid('Bad data format');
    writes.push(request);
  }
  return writes;
}

function commandsOf(key: Uint8Array, payload: Uint8Array, budget: ReadBudget): Uint8Array[][] | Invalid {
  if (payload.length > BYTES_MAX) return TOO_LARGE;
  const commands: Uint8Array[][] = [];
  let [bytes, items] = [0, 0];
  try {
    for (const part of readPayload(
      toBuffer(key),
      toBuffer(payload),
      { expiresAtMs: null, nowMs: null },
      budget,
    )) {
      if (part.type === 'omission') return invalid(`the value cannot be restored whole: ${part.why}`);
      bytes += bytesOfFields(part.words);
      items += COMMAND_ITEMS + part.words.length;
      if (bytes > BYTES_MAX || items > ITEMS_MAX) return TOO_LARGE;
      commands.push(part.words);
    }
    // Only a stream may be empty. Any other empty collection would just delete the key.
    return commands.length === 1 && isWord(commands[0][0], 'DEL') ? invalid('Bad data format') : commands;
  } catch (error) {
    if (!(error instanceof RdbError)) throw error;
    if (error.message === OVER_BUDGET) return TOO_LARGE;
    return invalid(error.message === WRONG_PAYLOAD ? WRONG_PAYLOAD : `Bad data format: ${error.message}`);
  }
}

function* restore(
  keys: LiveKeys,
  { bucket, key, replaces, writes }: RequestOf<'restore-payload'>,
): Work<Result> {
  if (!replaces && keys.find(bucket, key) !== null)
    return errorResult('invalid', 'BUSYKEY Target key name already exists.');
  // Like a transaction, but to subscribers it is one write.
  const draft = new Draft(keys.cells);
  const drafted = new LiveKeys(draft, keys.state);
  drafted.revision = keys.revision;
  const results = yield* runPoints(drafted, writes);
  keys.touchedBytes += drafted.touchedBytes;
  const last = results.at(-1);
  if (last?.type === 'error')
    return errorResult('invalid', `Bad data format: ${failureOfCommand(results.length - 1, last.message)}`);
  draft.dropEvents();
  yield* draft.commit();
  keys.written?.add(nameOf(storeKey(bucket, key)));
  return OK;
}
