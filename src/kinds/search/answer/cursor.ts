/**
 * The replies of FT.AGGREGATE and FT.CURSOR. If an aggregation sorts, groups or has a limit, its first answer brings the further rows
 * too. The client's node holds them, and the later pages come from there. Without them, the command runs again: see `progress.ts`.
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { fromUtf8 } from '../../../codec/bytes.ts';
import { wrongTypeResult } from '../../../kv/records/live_keys.ts';
import type { RequestOf } from '../../../kv/requests/request.ts';
import { invalid } from '../../../protocol/arguments.ts';
import type { ClientCommand, CommandContext, OwnForm } from '../../../protocol/command.ts';
import { say } from '../../../protocol/node_commands.ts';
import { errorReply, OK, type Reply } from '../../../protocol/reply.ts';
import { type OpenCursor, shortCursorIn } from '../../../protocol/scan_cursor.ts';
import { Unpacker, unpack } from '../packing.ts';
import { PAGE_ROWS, type Pipeline } from '../parse/pipeline.ts';
import { bytesIn, listIn, numberIn, type Value, valueOfResult } from '../values.ts';
import { Words } from '../words.ts';
import { checksumOfRow, decodeCursor, encodeCursor, NO_CURSOR, parsePageRows } from './progress.ts';
import { linesReply, pageReply } from './replies.ts';
import { countOfRows } from './rows.ts';

/** A page of held rows ends with the row that passes this size, since it is made without a pause. */
const PAGE_BYTES_MAX = 512 * 1024;
const LENGTH_BYTES_MAX = 6;

/** For the answer that `finish.ts` describes. A node of peer revision 20 sends only its first two items. */
export function linesForm(pipeline: Pipeline): OwnForm {
  return (result) => linesIn(listIn(valueOfResult(result)), pipeline);
}

export const PAGE_FORM: OwnForm = (result, remember) => {
  const answer = listIn(valueOfResult(result));
  const [, next, , , blocks, idleMs] = answer;
  const rows = { blocks: listIn(blocks).map(bytesIn), idleMs: numberIn(idleMs) };
  return pageReply(linesIn(answer), next instanceof Uint8Array ? remember(next, rows) : 0n);
};

function linesIn([lines, , inResp3, inResp2]: readonly Value[], pipeline?: Pipeline): Reply {
  const length = countOfRows(lines);
  return linesReply(lines, { 2: numberIn(inResp2 ?? length), 3: numberIn(inResp3 ?? length) }, pipeline);
}

export function readCursor(words: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const cursor = shortCursorIn(words[1]);
  if (cursor === null)
    return invalid(`${NO_CURSOR}, id: ${byteTextOf(words[1].subarray(0, 20)).replace(/\W/g, '?')}`);
  const { searchUse: use, bucket } = context;
  const noted = (next: bigint): bigint => {
    use?.onCursor({ bucket, name: fromUtf8(words[0]) }, next, cursor);
    return next;
  };
  const form: OwnForm = (result, remember) => {
    use?.onPage();
    return PAGE_FORM(result, (bytes, rows) => noted(remember(bytes, rows)));
  };
  const resume = (open: OpenCursor | null): Reply | null => {
    if (open === null) return errorReply(`${NO_CURSOR}, id: ${cursor}`);
    try {
      const page = heldPage({ ...open, next: (bytes, ahead) => noted(open.next(bytes, ahead)) }, words);
      if (page !== null) use?.onPage();
      return page;
    } catch (error) {
      const result = wrongTypeResult(error);
      return errorReply(result.type === 'error' ? result.message : NO_CURSOR);
    }
  };
  return { verb: 'scan-on', cursor, request: requestOf(words, context), form, resume };
}

/** An unknown cursor is no error, so that the command can be repeated. */
export function deleteCursor(words: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const cursor = shortCursorIn(words[1]);
  if (cursor === null) return say('ft.cursor', OK);
  const resume = (open: OpenCursor | null): Reply => {
    open?.delete();
    return OK;
  };
  return { verb: 'scan-on', cursor, request: requestOf(words, context), form: () => OK, resume };
}

function requestOf(words: readonly Uint8Array[], { bucket }: CommandContext): RequestOf<'search'> {
  return { type: 'search', bucket, command: 'cursor', words, limit: PAGE_ROWS, from: new Uint8Array(0) };
}

/** Null if this node does not hold the next row. @throws Refused */
function heldPage(open: OpenCursor, words: readonly Uint8Array[]): Reply | null {
  let block = open.block(0);
  if (block === undefined) return null;
  const state = decodeCursor(open.bytes);
  const pageRows = parsePageRows(new Words(words.slice(2)), state.pageRows);
  const lines: Value[] = [];
  const reply = (cursor: bigint): Reply => pageReply(linesReply(lines, { 2: 0, 3: 0 }), cursor);
  let { after, passed, offset, rest } = state;
  let ahead = 0;
  for (let bytes = 0; block !== undefined && lines.length < pageRows && bytes < PAGE_BYTES_MAX;) {
    const head = new Unpacker(byteTextOf(block.subarray(offset, offset + LENGTH_BYTES_MAX)));
    const length = numberIn(head.next());
    offset += head.at + length;
    bytes += length;
    const row = unpack(byteTextOf(block.subarray(offset - length, offset)));
    if (row === null) {
      open.dropRows();
      return reply(0n);
    }
    const [rank, pairs, place] = listIn(row);
    [after, passed] = [listIn(rank), numberIn(place)];
    lines.push(pairs);
    if (rest !== null) rest -= checksumOfRow(rank, pairs);
    if (offset === block.length) [block, offset] = [open.block(++ahead), 0];
  }
  return reply(open.next(encodeCursor({ ...state, after, passed, offset, rest }), ahead));
}
