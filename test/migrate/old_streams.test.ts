import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import * as encode from '../../src/kinds/rdb/encode.ts';
import { ValueType } from '../../src/kinds/rdb/layout.ts';
import { decodeRequest, encodeRequest } from '../../src/kv/operations/request_codec.ts';
import type { PointRead, Write } from '../../src/kv/requests/request.ts';
import { payloadOf, string } from '../exchange/payloads.ts';
import { loneMachine } from '../kinds/lone_machine.ts';

it.each([
  [undefined, { type: 'error', message: expect.stringContaining('idempotency ids') }],
  [20, { type: 'ok' }],
])('restores a stream whose producer has no ids as its release did: revision %s', (revision, result) => {
  const { machine } = loneMachine();
  const idempotency = [encode.length(100), encode.length(100), 1, string('producer'), 0, 0, 0];
  const payload = payloadOf(ValueType.stream4, Buffer.alloc(10), ...idempotency);
  const request = { bucket: 'default', key: utf8('s'), replaces: false, writes: [], payload, revision };
  const write = decodeRequest(encodeRequest({ type: 'restore-packed', ...request })) as Write;
  expect(machine.applyWrite(1, { timeMs: 1, write }, 'wanted')).toMatchObject(result);
});

it('counts the bytes of an old XINFO once', () => {
  const { machine, run, requestOf } = loneMachine();
  for (const line of ['XADD s 1-1 a b', 'XGROUP CREATE s g 0']) run(line);
  const [old, current] = [11, 20].map((revision) => {
    machine.read(requestOf('XINFO GROUPS s', revision) as PointRead, 0);
    return machine.touchedBytes;
  });
  expect(old).toBe(current);
});
