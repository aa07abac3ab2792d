import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { LineEncoder } from '../../src/changes/event_json.ts';
import { parseKafkaUrl } from '../../src/changes/kafka/kafka_url.ts';
import { eventOfSet } from '../../src/changes/stream/event_batch.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { SetInPayload } from '../../src/kv/requests/set_in_payload.ts';
import { formatField } from '../../src/tools/exchange/json_format.ts';
import { sampleEvent } from './sample_event.ts';

const QUOTE = utf8('"');
const encoder = new LineEncoder();
const bytes = fc.oneof(
  fc.uint8Array(),
  fc.string({ unit: fc.constantFrom(...'a"\\\n\0\x7fë\u2028\ufeff😀') }).map(utf8),
  fc.string().map((text) => utf8(text.repeat(110))),
);

it('a JSON line keeps every byte of a key and a value, and every bucket and score', async () => {
  const score = fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => number + 0);
  const rows = fc.array(fc.record({ key: bytes, after: bytes, bucket: fc.string(), score }), {
    minLength: 1,
    maxLength: 4,
  });
  await fc.assert(
    fc.property(rows, (all) => {
      const events = all.map(({ score, ...fields }, at) =>
        sampleEvent(at, { ...fields, members: [{ part: 'member', before: null, after: { score } }] }),
      );
      const read = String(encoder.encode(events))
        .trimEnd()
        .split('\n')
        .map((text) => {
          const line = JSON.parse(text);
          const field = (name: string): Uint8Array =>
            new Uint8Array(name in line ? utf8(line[name]) : Buffer.from(line[`${name}_base64`], 'base64'));
          return { key: field('key'), after: field('after'), bucket: line.bucket, ...line.members[0].after };
        });
      expect(read).toEqual(all);
    }),
  );
});

it('a JSON line treats each byte alike at every place of a value', () => {
  for (let byte = 0; byte < 256; byte++)
    for (let at = 0; at < 7; at++) {
      const after = utf8('abcdefg').with(at, byte);
      expect(String(encoder.encode([sampleEvent(1, { after })]))).toContain(formatField('after', after));
    }
});

it('a plain SET has the line of its event', async () => {
  const set = fc.record({
    history: fc.constantFrom('abc', 'abc', 'de'),
    shard: fc.constantFrom(null, null, 12),
    index: fc.oneof(fc.nat(2100), fc.integer({ min: 2 ** 40, max: 2 ** 40 + 500 })),
    timeMs: fc.constantFrom(5, 1_800_000_000_000),
    set: fc
      .tuple(fc.constantFrom('default', 'Zoë "1"'), bytes, bytes)
      .map(
        ([bucket, key, value]) =>
          new SetInPayload(bucket, Buffer.concat([QUOTE, key, value]), 1, 1 + key.length),
      ),
    before: fc.option(
      bytes.map((value) => ({
        bytes: Buffer.concat([QUOTE, value, QUOTE]),
        start: 1,
        end: 1 + value.length,
      })),
    ),
  });
  await fc.assert(
    fc.property(fc.array(set, { minLength: 30 }), (sets) => {
      for (const one of sets) encoder.addSet(one);
      expect(String(encoder.encode([]))).toBe(String(encoder.encode(sets.map(eventOfSet))));
    }),
  );
});

it('text stays text, and only other bytes are in base64', () => {
  const event = sampleEvent(7, { key: utf8('Zoë "1"'), before: Uint8Array.of(255), expiresAtMs: 5 });
  expect(String(encoder.encode([event]))).toBe(
    '{"id":"abc::7:1:0:0","position":{"history":"abc","shard":null,"index":7},"time_ms":1800000000000,"transaction":"abc::7","op":"create","bucket":"default","key":"Zoë \\"1\\"","type":"string","cause":"write","before_base64":"/w==","after":"v","expires_at_ms":5}\n',
  );
});

it('a Kafka URL has brokers, a topic and a login, and its refusal shows no password', () => {
  const brokers = [
    { host: 'a', port: 9092 },
    { host: '::1', port: 9 },
  ];
  expect(parseKafkaUrl('kafka+tls://ann:p%2F@x@a,[::1]:9/shop')).toEqual({
    ok: true,
    value: { brokers, topic: 'shop', access: { user: 'ann', password: 'p/@x', tls: {} } },
  });
  for (const url of ['kafka://ann:secret@a', 'kafka://ann:secret/x@a/t', 'kafka://ann:secret%@a/t'])
    expect(parseKafkaUrl(url)).toEqual({ ok: false, why: expect.not.stringContaining('secret') });
});
