/** Digests take the bytes of a resident record only at some of its writes. That must still catch a replica with a wrong byte. */

import { describe, expect, it } from 'vitest';
import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { encodeWrite } from '../../../src/kv/operations/write_codec.ts';
import { isUserKey } from '../../../src/kv/records/key_space.ts';
import { DEFAULT_DIGEST_WINDOW_ENTRIES, StateDigest } from '../../../src/kv/state_digest.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import type { Store } from '../../../src/lsm/store.ts';
import { Rig } from '../../lsm/rig.ts';
import { requestAt } from './random_log.ts';

/** Replaces the word `true` in the one record that has it, unseen by the digest. Returns that record's key. */
function falsify(store: Store): Uint8Array {
  const iterator = store.iterator();
  do expect(iterator.next()).toBe(true);
  while (!Buffer.from(iterator.value()).includes('true'));
  const [key, value] = [iterator.key().slice(), Buffer.from(iterator.value())];
  iterator.close();
  value.write('lie!', value.indexOf('true'));
  store.put(key, new Uint8Array(value));
  return key;
}

/** The digest of a window in which `first` is followed by `later` again and again, or by empty entries. */
function digestOf(residentBytes: number, first: string, later: string | null, plant = (_store: Store) => {}) {
  const store = new Rig('divergence').open({ residentBytes });
  const digest = new StateDigest();
  const machine = new StateMachine(store, undefined, 'throw', digest);
  const payloadOf = (line: string) => encodeWrite(requestAt(PEER_REVISION, line.split(' ')) as never, 0);
  machine.apply(1, payloadOf(first), 'not-wanted');
  plant(store);
  for (let index = 2; index <= DEFAULT_DIGEST_WINDOW_ENTRIES; index++) {
    if (later === null) machine.applyNothing(index);
    else machine.apply(index, payloadOf(later), 'not-wanted');
  }
  digest.settle();
  return digest.windows[0].digest;
}

describe.each([0, 1024 * 1024])('with %i resident bytes', (bytes) => {
  it.each([
    ['a leaf', `RPUSH k true${' element'.repeat(500)}`, 'LSET k 1 other'],
    ['a head', 'HSET k untouched true', 'HINCRBY k n 1'],
    ['a string', 'SET k .true', 'SETRANGE k 0 x'],
    ['a document', 'JSON.SET k $ {"untouched":"true","n":0}', 'JSON.NUMINCRBY k .n 1'],
  ])('a wrong byte in %s shows within a window of writes beside it', (place, first, later) => {
    const sound = digestOf(bytes, first, later);
    expect(digestOf(4000, first, later)).toBe(sound);
    const plant = (store: Store) => expect(isUserKey(falsify(store))).toBe(place !== 'a leaf');
    expect(digestOf(bytes, first, later, plant)).not.toBe(sound);
  });

  it.each([
    'SET k true',
    'HSET k f true',
    'SADD k true',
    `RPUSH k true${'.'.repeat(600)}`,
    'XADD k 1 f true',
    'JSON.SET k $ "true"',
  ])('a single write of a wrong value shows (%#)', (line) => {
    expect(digestOf(bytes, line.replace('true', 'lie!'), null)).not.toBe(digestOf(bytes, line, null));
  });
});
