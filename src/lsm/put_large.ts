/** Writes a large value. If only its head has changed, the new record refers to the old bytes, which are not read. */
import { sometimes } from '../base/rare.ts';
import type { LargeValue } from './large_value.ts';
import type { Memtables } from './memtables.ts';
import { RecordKind } from './record.ts';
import type { ValuePlace } from './value_place.ts';
import { decodeReference, encodeReference } from './value_reference.ts';

/** @param current The key's value, or null if nothing may refer to it. @throws CorruptionError, DiskError */
export function putLarge(
  memtables: Memtables,
  key: Uint8Array,
  value: LargeValue,
  current: ValuePlace | null,
): void {
  if (current?.large?.tail.crc === value.tail.crc && current.large.tail.length === value.tail.length) {
    sometimes('a large value gets a new head');
    const reference = encodeReference({ ...decodeReference(current.record), head: value.head });
    memtables.put(key, reference, RecordKind.Reference);
  } else memtables.put(key, value.read());
}
