/** Old requests give the records and results that they gave in their release. */
import { expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { crc32 } from '../../src/codec/crc32.ts';
import { decodeRequest, encodeRequest } from '../../src/kv/operations/request_codec.ts';
import { encodeWrite } from '../../src/kv/operations/write_codec.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import { requestAt } from '../kinds/collection/random_log.ts';
import { checksumOf, Rig, TINY } from '../lsm/rig.ts';

/** `{n}` is a number below n, and `{id}` one of the latest ids. */
const COMMANDS = `
  XADD s {next} f {value}; XADD s {next} f v; XADD s {next} f v; XADD s {next} f v; XADD s MAXLEN ~ {150} {next} f {value}
  XTRIM s MAXLEN ~ {150}; XDEL s {id}; XSETID s {id}; XSETID s {next} MAXDELETEDID {last}
  XGROUP CREATE s g{3} {id} MKSTREAM ENTRIESREAD {2000}; XGROUP SETID s g{3} {id}; XGROUP DESTROY s g{9}
  XGROUP CREATECONSUMER s g{3} c{9}; XGROUP DELCONSUMER s g{3} c{9}; XREADGROUP GROUP g{3} c{9} COUNT 9 STREAMS s >
  XREADGROUP GROUP g{3} c{9} COUNT 2 NOACK STREAMS s s > >; XREADGROUP GROUP g{3} c{9} COUNT 2 STREAMS s 0
  XCLAIM s g{3} c{9} {900} {id} {id}; XAUTOCLAIM s g{3} c{9} {9000} 0 COUNT 2; XREAD COUNT 2 STREAMS s none {id} 0
  XINFO GROUPS s; XINFO CONSUMERS s g{3}; XINFO STREAM s FULL COUNT 2; XINFO STREAM s
  RPUSH l a b c; LPOP l {4}; LMPOP 2 none l RIGHT COUNT 2; SADD set {9} {9}; SPOP set {4}
  ZADD z {9} {9} {9} {9}; ZPOPMIN z {3}; ZMPOP 1 z MAX COUNT 2
  APPEND t{2} {value}; SETRANGE t{2} {20000} x; SETBIT t{2} {160000} 1; BITFIELD t{2} INCRBY u8 {160000} 3; DEL t{2}`
  .trim()
  .split(/[;\n] */);

function openMachine() {
  const store = new Rig('old forms').open({ ...TINY, memtableBytes: 1 << 27 });
  const machine = new StateMachine(store);
  const apply = (revision: number, words: readonly string[]) => {
    const write: Write = {
      type: 'transaction',
      guards: [],
      success: [requestAt(revision, words)],
      failure: [],
    };
    const index = machine.appliedIndex + 1;
    return machine.apply(index, encodeWrite(write, 100 * index), 'wanted');
  };
  return { store, apply };
}

// The sums are those of release 1.2.0.
it.each([
  [11, 710987928, 3548595504],
  [16, 4261227651, 1836659466],
  [20, 1272353705, 1836659466],
])('a log of peer revision %i gives the released records and results', (revision, records, results) => {
  const { store, apply } = openMachine();
  const random = new SimRandom('old forms');
  let [last, sum] = [0, 0];
  const fill = (_whole: string, name: string): string => {
    if (name === 'next') return `${++last}`;
    if (name === 'last') return `${last}`;
    if (name === 'id') return `${Math.max(1, last - random.below(30))}`;
    if (name === 'value') return 'v'.repeat(random.pick([1, 900]));
    return `${random.below(Number(name))}`;
  };
  for (let entry = 0; entry < 4000; entry++) {
    const result = apply(
      revision,
      random
        .pick(COMMANDS)
        .replace(/\{(\w+)\}/g, fill)
        .split(' '),
    );
    const text = JSON.stringify(result, (_name, value) => {
      if (value instanceof Uint8Array) return crc32(value);
      return typeof value === 'bigint' ? `${value}` : value;
    });
    sum = crc32(Buffer.from(text), sum);
  }
  expect([checksumOf(store), sum]).toEqual([records, results]);
});

it('an old pop whose answer is too long fails, where a new one takes what fits', () => {
  const { apply } = openMachine();
  for (const letter of 'abcdefghijklmnopqrstuvwxyz') apply(20, ['RPUSH', 'l', letter.repeat(1 << 20)]);
  expect(apply(11, ['LPOP', 'l', '26'])).toMatchObject({ type: 'error' });
  expect(apply(20, ['LPOP', 'l', '26'])).toMatchObject({ results: [{ items: { length: 23 } }] });
});

it('an old request is encoded as it came, since an intent stores it', () => {
  const logged = ['list-pop', 'b', Uint8Array.of(1), 'left', null];
  expect(encodeRequest({ ...decodeRequest(logged) })).toEqual(logged);
});
