/** Turns the state machine's results into replies, for each dialect. */

import { unreachable } from '../base/assert.ts';
import { utf8 } from '../codec/bytes.ts';
import type { Result } from '../kv/requests/result.ts';
import { ValueList } from '../kv/requests/value_list.ts';
import type { AnswerForm } from './command.ts';
import {
  BulkArray,
  bulkReply,
  errorReply,
  failureReply,
  listReply,
  NO_LIST,
  OK,
  type Reply,
} from './reply.ts';
import { formatCursor, RESP_KEY_BYTES, SCRIPT_KEY_BYTES } from './scan_cursor.ts';
import { BY_PROTOCOL, replyInForm } from './script_forms.ts';

export type Dialect = 'text' | 'resp';

/** Stores the key at which a scan resumes, and returns a cursor below 2^53. Null if cursors may have any length. */
type Remember = ((key: Uint8Array) => bigint) | null;

/** These messages begin with Redis' error code, or have none in Redis and are compared whole by libraries. */
const CODED =
  /^((WRONGTYPE|NOGROUP|BUSYGROUP|BUSYKEY|INVALIDOBJ|UNBLOCKED|READONLY) |Unknown index name$|Index already exists$)/;

export function answer(dialect: Dialect, form: AnswerForm, result: Result, remember: Remember): Reply {
  switch (form) {
    case 'deleted':
      // The text dialect answers DEL with OK. Redis clients expect the count.
      return result.type === 'count' && dialect === 'text' ? OK : plain(dialect, result);
    case 'page':
      return result.type === 'list'
        ? page(dialect, result.items, remember, RESP_KEY_BYTES)
        : plain(dialect, result);
    case 'plain':
      return plain(dialect, result);
    default:
      return result.type === 'error' || remember === null ? plain(dialect, result) : form(result, remember);
  }
}

/** The reply to SCAN inside a script. */
export function pageForScript(result: Result, remember: Remember): Reply {
  return result.type === 'list'
    ? page('resp', result.items, remember, SCRIPT_KEY_BYTES)
    : plainAnswer(result);
}

export function plainAnswer(result: Result): Reply {
  return plain('resp', result);
}

function plain(dialect: Dialect, result: Result): Reply {
  switch (result.type) {
    case 'error':
      return failed(result);
    case 'script-error':
      return { type: 'error', text: result.message };
    case 'value':
      return bulkReply(result.value);
    case 'count':
      return { type: 'integer', value: result.count };
    case 'integer':
      return { type: 'integer', value: result.value };
    case 'word':
      return { type: 'simple', text: result.word };
    case 'names':
      return dialect === 'text'
        ? { type: 'simple', text: result.names.join(' ') }
        : { type: 'array', items: result.names.map((name) => bulkReply(utf8(name))) };
    case 'list':
      if (result instanceof ValueList) return new BulkArray(result.runs);
      return listReply('array', result.items, (item) => part(dialect, item));
    case 'map':
      return map(dialect, result.items);
    case 'double':
      return result;
    case 'flag':
      return { type: 'boolean', value: result.value };
    case 'pieces':
      return { type: 'list-head', form: result.form, length: result.length };
    case 'nothing':
      return NO_LIST;
    case 'transaction': {
      const branch: Reply = { type: 'integer', value: result.branch === 'success' ? 1 : 0 };
      return { type: 'array', items: [branch, list(dialect, result.results)] };
    }
    case 'ok':
      return OK;
    default:
      return unreachable(result);
  }
}

function map(dialect: Dialect, items: readonly Result[]): Reply {
  const first = items.at(0);
  if (first?.type !== 'names') return { type: 'flat-map', items: items.map((item) => part(dialect, item)) };
  if (first.names[0] !== BY_PROTOCOL) return replyInForm(first.names, plain(dialect, items[1]));
  const [, inResp2, , inResp3] = items;
  return { type: 'by-protocol', 2: plain(dialect, inResp2), 3: plain(dialect, inResp3) };
}

/** RESP2 inlines the arrays only of a map that is a whole answer, as that of VSIM. Those of a JSON object must stay apart. */
function part(dialect: Dialect, result: Result): Reply {
  if (result.type === 'value') return bulkReply(result.value);
  const reply = plain(dialect, result);
  return reply.type === 'flat-map' ? { type: 'map', items: reply.items, isFlatInScripts: true } : reply;
}

function failed({ code, message }: Extract<Result, { type: 'error' }>): Reply {
  switch (code) {
    case 'invalid':
      return CODED.test(message) ? { type: 'error', text: message } : errorReply(message);
    case 'aborted':
      return { type: 'error', text: `EXECABORT ${message}` };
    // The prefix tells a person that this write may still take effect.
    case 'unknown':
      return failureReply(code, `unknown outcome: ${message}`);
    default:
      return failureReply(code, message);
  }
}

function list(dialect: Dialect, items: readonly Result[]): Reply {
  return listReply('array', items, (item) => plain(dialect, item));
}

/** The reply to SCAN: the cursor and the keys. */
function page(
  dialect: Dialect,
  [next, ...rest]: readonly Result[],
  remember: Remember,
  keyBytesMax: number,
): Reply {
  const narrow = dialect === 'resp' ? remember : null;
  // A page of one master's slots comes with its cursor: see `server/features/topology/master_share.ts`.
  const given = next?.type === 'count' ? String(next.count) : '0';
  const cursor = next?.type === 'value' ? formatCursor(next.value, narrow, keyBytesMax) : given;
  return { type: 'array', items: [bulkReply(utf8(cursor)), ...rest.map((item) => plain(dialect, item))] };
}
