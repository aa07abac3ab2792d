/** The store keeps hot collections decoded and writes them back late. No record, reply or digest may depend on when it does. */
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { crc32 } from '../../../src/codec/crc32.ts';
import { encodeWrite } from '../../../src/kv/operations/write_codec.ts';
import { storeKey } from '../../../src/kv/records/key_space.ts';
import { StateDigest } from '../../../src/kv/state_digest.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import type { DecodedRecord } from '../../../src/lsm/decoded_record.ts';
import { checksumOf, Rig, TINY } from '../../lsm/rig.ts';
import { randomLog, request } from './random_log.ts';

const ENTRIES = 8000;

function open(memtableBytes = 64 * 1024 * 1024) {
  const rig = new Rig('write-back');
  const store = rig.open({ ...TINY, memtableBytes, blockBytes: 4096 });
  const digest = new StateDigest(ENTRIES);
  return { rig, store, digest, machine: new StateMachine(store, undefined, 'throw', digest) };
}

/** @param between Runs after each entry. */
function applyAll(between: (node: ReturnType<typeof open>, index: number) => void = () => {}) {
  const node = open();
  let [index, replies] = [0, 0];
  for (const write of randomLog('collections', ENTRIES)) {
    const result = node.machine.apply(++index, encodeWrite(write, index), 'wanted');
    replies = crc32(Buffer.from(JSON.stringify(result)), replies);
    between(node, index);
  }
  node.digest.settle();
  return { records: checksumOf(node.store), replies, digest: node.digest.windows[0].digest };
}

describe('a log of collections', () => {
  /** Records and replies are those of commit 1313660f. The digest changes only with the types of its messages. */
  const released = { records: 2849191192, replies: 968926370, digest: 1236841023 };

  it('gives the released records, replies and digest, whenever records are written back', () => {
    const random = new SimRandom('disturbances');
    const calm = applyAll();
    const disturbed = applyAll(({ rig, store }) => {
      if (random.chance(100)) store.pin().release();
      if (random.chance(2)) store.flush(() => {});
      rig.steps(20);
    });
    expect(calm).toEqual(released);
    expect(disturbed).toEqual(calm);
  });
});

describe('a hot list', () => {
  function hotList() {
    const node = open();
    const push = (count: number) => {
      for (let left = count; left > 0; left--) {
        const write = request('RPUSH', 'list', 'e'.repeat(20)) as Parameters<typeof encodeWrite>[0];
        node.machine.apply(node.store.appliedIndex + 1, encodeWrite(write, 0), 'not-wanted');
      }
    };
    push(500);
    return { ...node, push };
  }
  const lengthIn = (machine: StateMachine) => machine.read(request('LLEN', 'list') as never, 0);

  it('leaves little more than its elements in the memtable', () => {
    const { store, push } = hotList();
    push(9500);
    store.pin().release();
    expect(store.statistics().writtenBytes).toBeLessThan(10_000 * 50);
  });

  it('is flushed although it stays short, so that a restart replays few entries', () => {
    const { rig, store, machine } = open(1024 * 1024);
    for (let index = 1; index <= 30_000; index++)
      machine.apply(index, encodeWrite(request('HSET', 'hash', 'field', index) as never, 0), 'not-wanted');
    rig.settle();
    expect(store.flushedIndex).toBeGreaterThan(10_000);
  });

  it('is whole in the tables after a flush and a crash', () => {
    const { rig, store } = hotList();
    store.flush(() => {});
    rig.settle();
    rig.crash();
    const reopened = rig.open({ ...TINY, blockBytes: 4096 });
    expect(reopened.flushedIndex).toBe(500);
    expect(lengthIn(new StateMachine(reopened))).toEqual({ type: 'count', count: 500 });
  });

  it('stays as it was for a pinned reader', () => {
    const { store, push } = hotList();
    const pinned = store.pin();
    push(100);
    expect(checksumOf(pinned)).toBe(checksumOf(hotList().store));
  });

  it('shows the earlier entries while the last is suspended', () => {
    const { store, machine, push } = hotList();
    const before = checksumOf(hotList().store);
    push(1);
    store.suspendEntry(() => {});
    expect(lengthIn(machine)).toEqual({ type: 'count', count: 500 });
    expect(checksumOf(store)).toBe(before);
    store.resumeEntry();
    expect(lengthIn(machine)).toEqual({ type: 'count', count: 501 });
  });

  it('keeps the earlier entries when the last is rolled back', () => {
    const { store, machine, push } = hotList();
    push(1);
    store.abandonEntry();
    expect(lengthIn(machine)).toEqual({ type: 'count', count: 500 });
    expect(checksumOf(store)).toBe(checksumOf(hotList().store));
  });
});

it('a command that changes hundreds of nodes replaces their resident versions', () => {
  const { machine } = open();
  const add = (first: number, count: number) => {
    const members = Array.from({ length: count }, (_none, at) => `member:${first + at}`);
    machine.apply(
      machine.appliedIndex + 1,
      encodeWrite(request('SADD', 'set', ...members) as never, 0),
      'wanted',
    );
  };
  add(0, 10_000);
  for (let at = 0; at < 1000; at++) add(10_000 + at, 1);
  add(11_000, 1000);
  for (let at = 0; at < 12_000; at += 7)
    expect(machine.read(request('SISMEMBER', 'set', `member:${at}`) as never, 0)).toEqual({
      type: 'count',
      count: 1,
    });
});

describe('memory', () => {
  const apply = (machine: StateMachine, write: Parameters<typeof encodeWrite>[0]) =>
    machine.apply(machine.appliedIndex + 1, encodeWrite(write, 0), 'wanted');

  it.each(['SREM', 'HDEL'])('of a long member is freed when its transaction goes on with %s', (verb) => {
    const { store, machine } = open();
    const long = 'm'.repeat(100_000);
    for (const member of 'abc') apply(machine, request('SADD', 'set', member) as never);
    const success = [request('SADD', 'set', long), request(verb, 'set', long)];
    apply(machine, { type: 'transaction', guards: [], success, failure: [] });
    const cached = store.peek(storeKey('b', utf8('set'))) as DecodedRecord;
    expect(cached?.heldBytes).toBeLessThan(2000);
    expect(store.unflushedBytes).toBeLessThan(5000);
  });
});
