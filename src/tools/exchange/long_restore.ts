/** Reads the RESTORE that an export has for a module's value, if its payload is longer than a node takes. It becomes ordinary writes. */

import { type KeyPart, KeyWrites } from '../../kinds/rdb/key_writes.ts';
import { CHECKSUM_BYTES, Checksum, ValueType } from '../../kinds/rdb/layout.ts';
import { ENDS_EARLY, WRONG_PAYLOAD } from '../../kinds/rdb/payload.ts';
import { MORE, RdbError, RdbInput } from '../../kinds/rdb/rdb_input.ts';
import { readValue } from '../../kinds/rdb/read_value.ts';
import { notWhole } from '../../kinds/rdb/restored_key.ts';
import type { Input } from './input.ts';
import { RecordError, type Write } from './record.ts';
import { Spool } from './spool.ts';

const CHUNK_BYTES = 256 * 1024;
/** What follows the payload. */
export const RESTORE_END = '\r\n$7\r\nREPLACE\r\n';

/** The input stands before the payload. That waits in a spool, so that nothing is written if its checksum is wrong. @throws RecordError */
export async function* longRestoreWrites(
  input: Input,
  line: number,
  key: Buffer,
  bytes: number,
): AsyncGenerator<Write> {
  const spool = new Spool();
  try {
    const type = await input.takeBytes(1);
    const checksum = new Checksum().add(type);
    for (let left = bytes - 1 - CHECKSUM_BYTES; left > 0; left -= CHUNK_BYTES) {
      const chunk = await input.takeBytes(Math.min(left, CHUNK_BYTES));
      if (chunk.length === 0) throw new RdbError('the input ends inside a command');
      checksum.add(chunk);
      spool.push(chunk);
    }
    if (!checksum.finish().equals(await input.takeBytes(CHECKSUM_BYTES))) throw new RdbError(WRONG_PAYLOAD);
    if (type[0] !== ValueType.module || String(await input.takeBytes(RESTORE_END.length)) !== RESTORE_END)
      throw new RdbError('the payload is too long for RESTORE; import an RDB file (max value bytes)');
    for (const part of moduleValueParts(key, spool.drain())) {
      if (part.type === 'omission') throw new RdbError(notWhole(part.why));
      yield { line, words: part.words };
    }
  } catch (error) {
    throw error instanceof RdbError ? new RecordError(line, error.message) : error;
  } finally {
    spool.clear();
  }
}

/** @param chunks The value, from its id on. @throws RdbError */
export function* moduleValueParts(key: Buffer, chunks: Iterable<Buffer>): Generator<KeyPart> {
  const [input, rest] = [new RdbInput(), chunks[Symbol.iterator]()];
  const head = { type: ValueType.module, version: 0, expiresAtMs: null, nowMs: null };
  for (const part of readValue(input, head, new KeyWrites(key))) {
    if (part !== MORE) yield part;
    else {
      const next = rest.next();
      if (next.done === true) throw new RdbError(ENDS_EARLY);
      input.push(next.value);
    }
  }
}
