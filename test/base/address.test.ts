import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type Address,
  describeStored,
  formatAddress,
  isLoopback,
  isSameStored,
  parseAddress,
  parseAddresses,
  parseHost,
  storedAddress,
} from '../../src/base/address.ts';

const address = (host: string, port = 9001): Address => ({ host, port });

/** The reason for the refusal, or an empty string if the text is accepted. */
function refusal(text: string): string {
  const parsed = parseAddresses(text);
  return parsed.ok ? '' : parsed.why;
}

describe('an address', () => {
  it.each([
    ['127.0.0.1:9001', address('127.0.0.1')],
    [' db-1.example.com:9001\r\n', address('db-1.example.com')],
    ['\ufeffDB_1:9001', address('DB_1')],
    ['bücher.example:9001', address('bücher.example')],
    ['[::1]:9001', address('::1')],
    ['::1:9001', address('::1')],
    ['[fe80::1%eth0]:9001', address('fe80::1%eth0')],
    ['[::ffff:10.0.0.1]:9001', address('::ffff:10.0.0.1')],
    ['localhost:1', address('localhost', 1)],
    ['localhost:65535', address('localhost', 65_535)],
  ])('parses %j', (text, value) => {
    expect(parseAddress(text)).toEqual({ ok: true, value });
  });

  it.each([
    ['db-1', "'db-1' is not host:port, such as"],
    ['db-1:', "'db-1:' is not host:port, such as"],
    [':9001', "':9001' is not host:port, such as"],
    ['[::1]', "'[::1]' is not host:port, such as"],
    ['db-1:0', "'db-1:0' is not host:port: '0' is not a port, a number from 1 to 65535"],
    ['db-1:65536', "'65536' is not a port"],
    ['db-1:9x', "'9x' is not a port"],
    ['2001:db8::1', "'2001:db8:' is not an IPv6 address, which stands in brackets before a port"],
    ['[10.0.0.1]:9001', "'[10.0.0.1]' is not an IPv6 address"],
    ['[::1:9001', 'is not an IPv6 address'],
    ['http://db-1:9001', "'http://db-1:9001' has '/': an address is host:port"],
    ['"db-1:9001"', "has '\"'"],
    ['db-1:９００１', "has '９' (U+FF19) in the place of '9'"],
    ['ｄb-1:9001', "has 'ｄ' (U+FF44) in the place of 'd'"],
    ['db–1:9001', "has '–' (U+2013)"],
    ['db\u200b-1:9001', 'has the invisible character U+200B'],
    ['db-1：9001', "has '：' (U+FF1A) in the place of ':'"],
    [`${'a'.repeat(254)}:9001`, 'has more than 253 characters'],
  ])('rejects %j with a message that quotes it and gives the cause', (text, why) => {
    expect(refusal(text)).toContain(why);
  });

  it('is displayed with IPv6 brackets, and stored without them', () => {
    expect([formatAddress(address('::1')), storedAddress(address('::1'))]).toEqual([
      '[::1]:9001',
      '::1:9001',
    ]);
    expect([describeStored('::1:9001'), describeStored('db-1:9001')]).toEqual(['[::1]:9001', 'db-1:9001']);
  });

  it('parses back to the same value from both forms', async () => {
    const hosts = fc.oneof(fc.ipV4(), fc.ipV6(), fc.domain());
    await fc.assert(
      fc.property(hosts, fc.integer({ min: 1, max: 65_535 }), (host, port) => {
        for (const form of [formatAddress, storedAddress]) {
          expect(parseAddress(form({ host, port }))).toEqual({ ok: true, value: { host, port } });
        }
      }),
    );
  });

  it('compares equal regardless of letter case and IPv6 zero padding', () => {
    expect(isSameStored('DB-1:9001', 'db-1:9001')).toBe(true);
    expect(isSameStored('::1:9001', '[0:0::1]:9001')).toBe(true);
    expect(isSameStored('db-1:9001', 'db-1:9002')).toBe(false);
    expect(isSameStored('db-1:9001', 'db-2:9001')).toBe(false);
    expect(isSameStored('fe80::1%eth0:9001', 'fe80::1%eth1:9001')).toBe(false);
  });
});

describe('a list of addresses', () => {
  it.each(['a:1,b:2', 'a:1, b:2', ' a:1 , b:2 , ', '\ufeffa:1,\r\nb:2\r\n', 'a:1\nb:2\n', ',a:1,,b:2'])(
    'parses two addresses from %j',
    (text) => {
      expect(parseAddresses(text)).toEqual({ ok: true, value: [address('a', 1), address('b', 2)] });
    },
  );

  it('is rejected if it is empty or has a duplicate', () => {
    expect(refusal(' , ')).toBe('there is no address in it');
    expect(refusal('a:1,b:2,A:1')).toBe('A:1 is there twice');
    expect(refusal('[::1]:1,b:2,0::1:1')).toBe('[0::1]:1 is there twice');
  });
});

describe('a host', () => {
  it('may be an IPv6 address in brackets', () => {
    expect(['[::1]', '::1', ' db-1 '].map((text) => parseHost(text))).toEqual(
      ['::1', '::1', 'db-1'].map((value) => ({ ok: true, value })),
    );
    expect(parseHost('db-1:9001')).toMatchObject({ ok: false });
  });

  it('is recognized as loopback under every loopback name', () => {
    expect(['localhost', 'LOCALHOST', '127.0.0.1', '127.1', '::1', '0:0::1'].map(isLoopback)).not.toContain(
      false,
    );
    expect(['db-1', '10.0.0.1', '::2', '127.example.com'].map(isLoopback)).not.toContain(true);
  });
});
