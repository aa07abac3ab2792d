/** The frame of what DUMP and FUNCTION DUMP answer, and the body of the latter: an opcode and a string for each library. */

import * as encode from './encode.ts';
import { CHECKSUM_BYTES, Checksum, Opcode, ValueType } from './layout.ts';
import { RdbError, RdbInput, type ReadBudget } from './rdb_input.ts';

export const WRONG_PAYLOAD = 'DUMP payload version or checksum are wrong';
export const ENDS_EARLY = 'the payload ends too early';
const VERSION_BYTES = 2;
/** That of Redis 7.0, which added functions. */
const LIBRARIES_VERSION = 10;

/** The first version of the format that has the type; 9, of Redis 5, for the others. Redis refuses a later version than its own. */
const VERSIONS: Readonly<Record<number, number>> = {
  [ValueType.stream2]: 10,
  [ValueType.expiringHash]: 12,
  [ValueType.stream5]: 14,
};

/** What stands between a value of that type and its checksum. */
export function versionOfPayload(type: number): Buffer {
  return Buffer.of(VERSIONS[type] ?? 9, 0);
}

/** @param checksum Of all bytes before the stored one. @throws RdbError */
export function openPayload(
  payload: Buffer,
  checksum = new Checksum().add(payload.subarray(0, -CHECKSUM_BYTES)),
): { readonly body: Buffer; readonly version: number } {
  const end = payload.length - CHECKSUM_BYTES;
  if (end < VERSION_BYTES || !checksum.finish().equals(payload.subarray(end)))
    throw new RdbError(WRONG_PAYLOAD);
  return {
    body: payload.subarray(0, end - VERSION_BYTES),
    version: payload.readUInt16LE(end - VERSION_BYTES),
  };
}

export function encodeLibraries(codes: readonly Uint8Array[]): Buffer[] {
  return codes.flatMap((code) => [Buffer.of(Opcode.library), encode.string(code)]);
}

export function payloadOfLibraries(codes: readonly Uint8Array[]): Buffer {
  const summed = Buffer.concat([...encodeLibraries(codes), Buffer.of(LIBRARIES_VERSION, 0)]);
  return Buffer.concat([summed, new Checksum().add(summed).finish()]);
}

/** @throws RdbError */
export function librariesOfPayload(payload: Buffer, budget?: ReadBudget): Buffer[] {
  const { body } = openPayload(payload);
  const input = new RdbInput(budget);
  input.push(body);
  const codes: Buffer[] = [];
  while (input.offset < body.length) {
    if (input.byte().next().value !== Opcode.library) throw new RdbError('given type is not a function');
    const code = input.string().next();
    if (code.done !== true) throw new RdbError(ENDS_EARLY);
    codes.push(code.value);
  }
  return codes;
}
