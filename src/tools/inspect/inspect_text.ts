/** Lists the text files of a store: a backup's file list, and a node's identity. */

import { CorruptionError, toError } from '../../base/errors.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import { decodeList } from '../../embedded/backup/file_list.ts';
import { damageAt, damaged, type Item, part, record } from './item.ts';

export function* inspectList(path: string, bytes: Uint8Array): Generator<Item> {
  yield part('file', 0, { kind: 'list', bytes: bytes.length });
  try {
    const text = fromUtf8(bytes);
    let offset = text.indexOf('\n') + 1;
    for (const [name, file] of decodeList(bytes, path)) {
      yield record('listed', offset, { name, bytes: file.bytes, crc: file.checksum });
      offset = text.indexOf('\n', offset) + 1;
    }
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    yield damaged(error);
  }
}

export function* inspectJson(bytes: Uint8Array): Generator<Item> {
  yield part('file', 0, { kind: 'json', bytes: bytes.length });
  try {
    const fields = Object.entries(JSON.parse(fromUtf8(bytes)) as object).map(([name, value]) => [
      name,
      typeof value === 'number' ? value : JSON.stringify(value),
    ]);
    yield part('identity', 0, Object.fromEntries(fields));
  } catch (error) {
    yield damageAt(0, `it is not JSON: ${toError(error).message}`);
  }
}
