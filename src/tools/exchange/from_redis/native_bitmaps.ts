/** Reads a native bitmap of Redis 8.12, which refuses GET and STRLEN, as the string that it becomes here. */

import { ClientError } from '../../../client/client_error.ts';
import { readPayload } from '../../../kinds/rdb/read_rdb.ts';
import { bulkBytesOf, type Exporting, type ReadReply, type Words } from '../../../protocol/kind_exchange.ts';
import { notWhole, toBuffer } from '../record.ts';

/** The answer of TYPE. */
export const NATIVE_BITMAP = 'bitmap';

/** Runs the exporter of a string, and answers its reads from the bitmap's DUMP. So a comparison gets the same records from both sides. */
export function* asString(key: Buffer, exporting: Exporting): Exporting {
  const [dump] = yield { send: [['DUMP', key]] };
  if (dump.type === 'error') throw new ClientError('REPLY', dump.text);
  const payload = bulkBytesOf(dump);
  if (payload === null) return;
  let bytes: Buffer = Buffer.alloc(0);
  for (const part of readPayload(key, toBuffer(payload), { expiresAtMs: null, nowMs: null })) {
    if (part.type === 'omission') return void (yield { warning: notWhole(key, part.why) });
    const [verb, , place, piece] = part.words;
    // The zeros take no memory until they are written.
    if (String(verb) === 'SETBIT') bytes = Buffer.alloc((Number(String(place)) + 1) / 8);
    else if (String(verb) === 'SETRANGE') bytes.set(piece, Number(String(place)));
  }
  for (let next = exporting.next([]); next.done !== true;) {
    const step = next.value;
    const replies: ReadReply[] = [];
    const commands = 'ask' in step ? step.ask : 'send' in step ? step.send : null;
    if (commands === null) yield step;
    for (const words of commands ?? []) replies.push(answerOf(bytes, words) ?? (yield { ask: [words] })[0]);
    next = exporting.next(replies);
  }
}

/** Null for a command that Redis takes for a bitmap too. */
function answerOf(bytes: Buffer, [verb, , start, last]: Words): ReadReply | null {
  if (verb === 'STRLEN') return { type: 'integer', value: bytes.length };
  if (verb === 'GET') return { type: 'bulk', value: bytes };
  return verb === 'GETRANGE'
    ? { type: 'bulk', value: bytes.subarray(Number(start), Number(last) + 1) }
    : null;
}
