/** A value of RedisJSON begins with one string: the document's text in versions 2 and 3, and its CBOR in version 4. */

import { size } from '../../base/sizes.ts';
import { VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import { JSON_TYPE } from '../json/document_type.ts';
import * as encode from './encode.ts';
import { jsonOfCbor } from './json_cbor.ts';
import type { KeyReading, KeyWrites } from './key_writes.ts';
import { moduleId, Tag } from './module_items.ts';
import { type RdbInput, TOO_LONG } from './rdb_input.ts';

export const JSON_VERSIONS = [2, 3, 4];
const CBOR_VERSION = 4;
/** Later releases of RedisJSON read it too. */
const WRITTEN_VERSION = 3n;
const VALUES_PER_PAUSE = size('payload-step-values', 4096, 2);

/** @throws RdbError */
export function* readDocument(
  stored: Buffer,
  version: number,
  input: RdbInput,
  writes: KeyWrites,
): KeyReading {
  const text =
    version === CBOR_VERSION && stored !== TOO_LONG ? yield* decode(stored, input, writes) : stored;
  yield* writes.command('JSON.SET', writes.key, '$', text);
}

/** May return `TOO_LONG`. */
function* decode(cbor: Buffer, input: RdbInput, writes: KeyWrites): KeyReading<Buffer> {
  const [chunks, pieces]: Buffer[][] = [[], []];
  let bytes = 0;
  for (const piece of input.counted(jsonOfCbor(cbor))) {
    bytes += piece.length;
    if (bytes > VALUE_BYTES_MAX) return TOO_LONG;
    if (pieces.push(piece) < VALUES_PER_PAUSE.value) continue;
    chunks.push(Buffer.concat(pieces.splice(0)));
    // RESTORE can pause only between commands. This one changes nothing, since the key is deleted already.
    yield* writes.command('DEL', writes.key);
  }
  return Buffer.concat(chunks.concat(pieces));
}

/** What follows the type and the key. */
export function encodeDocument<Text extends Uint8Array>(text: Text): (Buffer | Text)[] {
  const id = moduleId(JSON_TYPE, WRITTEN_VERSION);
  return [encode.length(id), Buffer.of(Tag.string), encode.length(text.length), text, Buffer.of(Tag.end)];
}
