/** A small file that is replaced as a whole. It is a CRC-32 and then a MessagePack map, which has its format's `version`. */

import { decode, encode } from '@msgpack/msgpack';
import { CorruptionError, EnvelopeError } from '../base/errors.ts';
import { concatBytes } from '../codec/bytes.ts';
import { crc32 } from '../codec/crc32.ts';
import type { Disk } from '../io/disk.ts';
import type { Steps } from '../io/steps.ts';
import { parentOf } from './paths.ts';
import { writeFile } from './write_file.ts';

const CRC_BYTES = 4;

/** @throws CorruptionError, DiskError; EnvelopeError `FORMAT` */
export function readCheckedFile<Content>(disk: Disk, path: string, knownVersion: number): Content {
  const bytes = readFile(disk, path);
  const body = bytes.subarray(CRC_BYTES);
  if (body.length === 0 || new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true) !== crc32(body))
    throw new CorruptionError(path, 0, 'its checksum does not match');
  const { version, ...content } = decode(body) as { readonly version: number };
  if (version !== knownVersion)
    throw new EnvelopeError('FORMAT', `${path} was written by a later version of envelopedb: use that one`);
  return content as Content;
}

function readFile(disk: Disk, path: string): Uint8Array {
  const file = disk.open(path);
  try {
    return new Uint8Array(file.view(0, file.size));
  } finally {
    file.close();
  }
}

/** After a crash the file has the old content or the new. */
export function* replaceCheckedFile(disk: Disk, path: string, version: number, content: object): Steps<void> {
  const body = encode({ version, ...content });
  const checksum = new Uint8Array(CRC_BYTES);
  new DataView(checksum.buffer).setUint32(0, crc32(body), true);
  if (disk.exists(`${path}.new`)) disk.remove(`${path}.new`);
  yield* writeFile(disk, `${path}.new`, concatBytes([checksum, body]));
  disk.rename(`${path}.new`, path);
  yield (done) => disk.syncDirectory(parentOf(path), done);
}
