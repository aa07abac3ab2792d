/** Strings that APPEND and SETRANGE have cut into chunks. `string_views/long_bitmaps.slow.test.ts` has what they share with bitmaps. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { Bucket } from '../../../src/embedded/bucket.ts';
import { dumpValue } from '../../../src/kinds/collection/whole_value.ts';
import { VALUE_BYTES_MAX } from '../../../src/kv/requests/request.ts';
import { finish } from '../../../src/kv/work.ts';
import { bucketOf, EngineRig, settled, TEXT } from '../../embedded/rig.ts';
import { CONTEXT } from '../../protocol/readable.ts';
import { loneMachine } from '../lone_machine.ts';

const LONG = 'long text,'.repeat(50_000).replaceAll(' ', '_');

describe('a long string', () => {
  it('takes a change at the cost of one chunk, once all members know that', () => {
    const { run, writtenBy } = loneMachine();
    run(`SET k ${LONG}`);
    for (const change of ['APPEND k x', 'SETRANGE k 0 L'])
      expect(writtenBy(change, 19)).toBeGreaterThan(LONG.length);
    run('APPEND k y');
    for (const change of ['APPEND k z', 'SETRANGE k 1 O']) expect(writtenBy(change)).toBeLessThan(4500);
    expect(run('GET k')).toMatchObject({ value: utf8(`LO${LONG.slice(2)}xyz`) });
  });

  it('stays short enough for GETDEL, until a bit command or a SETRANGE beyond that has written it', () => {
    const { run } = loneMachine();
    expect(run(`SETRANGE k ${VALUE_BYTES_MAX - 2} x`)).toMatchObject({ count: VALUE_BYTES_MAX - 1 });
    expect(run('APPEND k y')).toMatchObject({ count: VALUE_BYTES_MAX });
    expect(() => run('APPEND k z')).toThrow('max value bytes');
    expect(() => run(`SETRANGE k ${VALUE_BYTES_MAX} z`, 20)).toThrow('max value bytes');
    run('COPY k uploaded');
    run(`SETRANGE uploaded ${VALUE_BYTES_MAX} z`);
    expect(run('APPEND uploaded z')).toMatchObject({ count: VALUE_BYTES_MAX + 2 });
    run('SETBIT k 0 1');
    expect(run('APPEND k z')).toMatchObject({ count: VALUE_BYTES_MAX + 1 });
  });

  it('can go to another shard at its longest', () => {
    const { machine, run } = loneMachine();
    run(`APPEND k ["${LONG}"]`);
    run(`APPEND k ${'x'.repeat(VALUE_BYTES_MAX - LONG.length - 4)}`);
    const dump = finish(dumpValue(machine.reading().keys, { bucket: CONTEXT.bucket, key: utf8('k') }));
    expect(dump?.length).toBeGreaterThan(VALUE_BYTES_MAX);
  });

  it('is a value in an embedded store, also for a cursor that outlives it and its snapshot', async () => {
    const rig = new EngineRig('long strings');
    const engine = rig.mustOpen();
    const bucket = bucketOf(engine, 'b');
    const append = { type: 'append', bucket: 'b', key: utf8('k'), value: utf8(LONG) } as const;
    await settled(rig, new Promise((resolve) => engine.write(append, 'buffered', resolve)));
    const moment = engine.moment();
    const cursors = [bucket.cursor(), new Bucket(engine, 'b', TEXT, TEXT, moment).cursor()];
    moment.view.release();
    expect(bucket.get('k')).toBe(LONG);
    await settled(rig, bucket.put('k', 'short'));
    for (const cursor of cursors) expect([cursor.next(), cursor.value]).toEqual([true, LONG]);
  });
});
