/**
 * RESTORE. The node that receives it turns the payload into ordinary writes, and the log holds those. So what an entry writes does
 * not depend on which encodings a replica can read.
 */

import { PeerRevision } from '../../base/peer_revision.ts';
import { utf8 } from '../../codec/bytes.ts';
import { parseInteger } from '../../kv/integer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { highestPeerRevision, isPointWrite } from '../../kv/requests/operation.ts';
import { bytesOfFields, type PointWrite, type RequestOf } from '../../kv/requests/request.ts';
import { nested } from '../../kv/requests/request_codec.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { runTransaction } from '../../kv/transactions/transaction.ts';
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
import { EXPANDS_TOO_FAR, RdbError } from './rdb_input.ts';
import { readPayload, WRONG_PAYLOAD } from './read_rdb.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** The writes name only this key, and the first replaces it. */
    'restore-payload': OfKey & { readonly replaces: boolean; readonly writes: readonly PointWrite[] };
  }
}

/** Parsing cannot pause, so these bound a turn of the event loop. */
const BYTES_MAX = 4 * 1024 * 1024;
const WORDS_MAX = 100_000;
const TOO_LARGE = invalid(
  `a restored value has at most ${BYTES_MAX} bytes and ${WORDS_MAX} items; use envelopedb import (max restored bytes)`,
);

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

function parse(
  [key, time, payload, ...options]: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  let [replaces, expiryVerb] = [false, 'PEXPIRE'];
  for (let at = 0; at < options.length; at++) {
    if (isWord(options[at], 'REPLACE')) replaces = true;
    else if (isWord(options[at], 'ABSTTL')) expiryVerb = 'PEXPIREAT';
    // These two only guide Redis' eviction.
    else if (at + 1 < options.length && (isWord(options[at], 'IDLETIME') || isWord(options[at], 'FREQ'))) {
      if (parseInteger(options[++at]) === null) return NOT_AN_INTEGER;
    } else return invalid('syntax error');
  }
  const ms = parseInteger(time);
  if (ms === null) return NOT_AN_INTEGER;
  if (ms < 0) return invalid('Invalid TTL value, must be >= 0');
  const commands = checkKeys([key], context) ?? commandsOf(key, payload);
  if (isInvalid(commands)) return commands;
  if (ms > 0) commands.push([utf8(expiryVerb), key, time]);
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
  return ask({ type: 'restore-payload', bucket: context.bucket, key, replaces, writes });
}

function commandsOf(key: Uint8Array, payload: Uint8Array): Uint8Array[][] | Invalid {
  if (payload.length > BYTES_MAX) return TOO_LARGE;
  const commands: Uint8Array[][] = [];
  let [bytes, words] = [0, 0];
  try {
    for (const part of readPayload(
      toBuffer(key),
      toBuffer(payload),
      { expiresAtMs: null, nowMs: null },
      BYTES_MAX,
    )) {
      if (part.type === 'omission') return invalid(`the value cannot be restored whole: ${part.why}`);
      bytes += bytesOfFields(part.words);
      words += part.words.length;
      if (bytes > BYTES_MAX || words > WORDS_MAX) return TOO_LARGE;
      commands.push(part.words);
    }
    return commands;
  } catch (error) {
    if (!(error instanceof RdbError)) throw error;
    if (error.message === EXPANDS_TOO_FAR) return TOO_LARGE;
    return invalid(error.message === WRONG_PAYLOAD ? WRONG_PAYLOAD : `Bad data format: ${error.message}`);
  }
}

function* restore(
  keys: LiveKeys,
  { bucket, key, replaces, writes }: RequestOf<'restore-payload'>,
): Work<Result> {
  if (!replaces && keys.find(bucket, key) !== null)
    return errorResult('invalid', 'BUSYKEY Target key name already exists.');
  const result = yield* runTransaction(keys, {
    type: 'transaction',
    guards: [],
    success: writes,
    failure: [],
  });
  return result.type === 'error' ? errorResult('invalid', `Bad data format: ${result.message}`) : OK;
}
