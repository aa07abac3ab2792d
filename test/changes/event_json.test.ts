import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { LineEncoder } from '../../src/changes/event_json.ts';
import { parseKafkaUrl } from '../../src/changes/kafka/kafka_url.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { formatField } from '../../src/tools/exchange/json_format.ts';
import { sampleEvent } from './sample_event.ts';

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
