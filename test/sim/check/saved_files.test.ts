/**
 * A history saved by an editor, a spreadsheet or another program must give the same verdict, or an error that names the
 * cause.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { checkCommand, checkWith } from '../../../sim/check/command.ts';
import { parseHistory } from '../../../sim/check/history_file.ts';
import { unpacked } from '../../../sim/check/history_gzip.ts';
import { readInput } from '../../../sim/cli/arguments.ts';

const WRITE = { process: 0, call: 0, return: 4, op: { type: 'write', key: 'k', value: '1 é ☃ 🗝' } };
const READ = { process: 1, call: 5, return: 9, op: { type: 'read', key: 'k' } };
const GOOD = [
  { ...WRITE, result: { type: 'ok' } },
  { ...READ, result: { type: 'ok', value: '1 é ☃ 🗝' } },
];
const BAD = [GOOD[0], { ...READ, result: { type: 'ok', value: null } }];

function lines(calls: readonly unknown[], end = '\n'): string {
  return calls.map((call) => `${JSON.stringify(call)}${end}`).join('');
}

function utf16(text: string, order: 'little' | 'big'): Uint8Array {
  const bytes = Buffer.from(text, 'utf16le');
  return order === 'little' ? bytes : bytes.swap16();
}

/** The exit code, and the first line of what was written. */
function check(source: string | Uint8Array): [unknown, string] {
  let output = '';
  const write = (text: string): void => {
    output += text;
  };
  const code = checkWith(['f'], { read: () => source, write, writeError: write, nowMs: () => 0 });
  return [code, output.split('\n')[0] ?? ''];
}

describe('sim check of a saved history', () => {
  const forms: readonly (readonly [string, (calls: readonly unknown[]) => string | Uint8Array])[] = [
    ['in UTF-8', (calls) => Buffer.from(lines(calls))],
    ['with a byte order mark', (calls) => Buffer.from(`\ufeff${lines(calls)}`)],
    ['as UTF-16, little endian', (calls) => utf16(`\ufeff${lines(calls)}`, 'little')],
    ['as UTF-16, big endian', (calls) => utf16(`\ufeff${lines(calls)}`, 'big')],
    ['as UTF-16 without a mark', (calls) => utf16(lines(calls), 'little')],
    ['as gzip', (calls) => gzipSync(lines(calls))],
    ['as gzip of UTF-16', (calls) => gzipSync(utf16(lines(calls), 'big'))],
    ['as several members of gzip', (calls) => Buffer.concat(calls.map((call) => gzipSync(lines([call]))))],
    ['with CRLF', (calls) => lines(calls, '\r\n')],
    ['with CR alone', (calls) => lines(calls, '\r')],
    ['with blank lines', (calls) => `\n  \r\n${lines(calls, '\n\t\n')}\n`],
    ['without an end of the last line', (calls) => lines(calls).trimEnd()],
    ['as one list', (calls) => JSON.stringify(calls)],
    [
      'as one list over many lines, in UTF-16',
      (calls) => utf16(`\ufeff${JSON.stringify(calls, null, 2)}`, 'little'),
    ],
    ['with numbers as text', (calls) => lines(calls).replace(/:(\d+)/g, ':"$1"')],
    [
      'with names in other letters',
      (calls) =>
        lines(calls).replace(/"(process|call|op|type|value|ok|read)"/g, (word) => word.toUpperCase()),
    ],
    ['with blanks around words', (calls) => lines(calls).replaceAll('"ok"', '" ok "')],
  ];
  for (const [name, save] of forms) {
    it(`${name}: gives the same verdict`, () => {
      expect(check(save(GOOD))).toEqual([0, expect.stringMatching(/^linearizable: 2 operations/)]);
      expect(check(save(BAD))).toEqual([1, 'not linearizable']);
    });
  }

  it('rejects a file without operations', () => {
    for (const empty of ['', '\n \r\n', '\ufeff', '[]', utf16('\ufeff\r\n', 'little')]) {
      expect(check(empty)).toEqual([2, 'f: the history holds no operation: there is nothing to check']);
    }
  });

  it('names the line, field, cause and value of an unreadable operation', () => {
    const changed = (from: string | RegExp, to: string): string => lines(GOOD).replace(from, to);
    const list = JSON.stringify(GOOD, null, 1);
    const cases: readonly (readonly [string | Uint8Array, string | RegExp])[] = [
      [changed('"call":5', '"call":"1.234"'), 'f: line 2: call is text that may mean 1234 or 1.234: "1.234"'],
      [changed('"call":5', '"call":"5 ms"'), 'f: line 2: call is not a number: "5 ms"'],
      [changed('"call":5', '"call":"12345678901234567890"'), 'f: line 2: return is before the call'],
      [changed('"call":5', '"Call":5,"CALL":6'), 'f: line 2: call is there twice'],
      [changed('"read"', '"raed"'), /^f: line 2: op.type is not one of read, write, .*: "raed"$/],
      [changed('"call":5', "'call':5"), /^f: line 2: is not JSON: .*position 13/],
      ['```json\n', /^f: line 1: is not JSON: .*`/],
      [list.replace('"call": 5', '"call": true'), 'f: line 15: call is not a number: true'],
      [list.slice(0, -20), 'f: line 15: the list has no end'],
      [`${list} 5`, /^f: line \d+: there is text after the end of the list$/],
      [
        utf16(`\ufeff${lines(GOOD)}`, 'little').subarray(0, -1),
        /^f: begins as UTF-16LE text, but is damaged: save it as UTF-8/,
      ],
      [Buffer.from(lines(GOOD), 'latin1'), 'f: line 1: is not UTF-8: save the file in that encoding'],
    ];
    for (const [source, message] of cases) {
      const [code, output] = check(source);
      if (typeof message === 'string') expect(output).toBe(message);
      else expect(output).toMatch(message);
      expect(code).toBe(2);
    }
  });

  it('names what is wrong with a packed file', () => {
    const packed = gzipSync(lines(GOOD));
    for (let length = 2; length < packed.length; length++) {
      expect(check(packed.subarray(0, length))).toEqual([
        2,
        'f: is gzip, but is cut off: copy or pack it again',
      ]);
    }
    const flipped = packed.map((byte, at) => (at === packed.length - 6 ? byte ^ 1 : byte));
    expect(check(flipped)).toEqual([2, 'f: is gzip, but is damaged: incorrect data check']);
    expect(check(Buffer.concat([packed, Buffer.alloc(9)]))[0]).toBe(0);
    expect(check(Buffer.concat([packed, Buffer.from(`\0${lines(BAD)}`)]))[1]).toMatch(
      'other data after its gzip',
    );
    expect(check(Buffer.concat([packed, Buffer.from(lines(BAD))]))[0]).toBe(2);
    expect(check(Buffer.from('PK\x03\x04'))).toEqual([2, 'f: is packed with zip: unpack it, or use gzip']);
    expect(unpacked(gzipSync(Buffer.alloc(2 ** 20)), 1)).toHaveLength(2 ** 20);
    expect(() => unpacked(gzipSync(Buffer.alloc(2 ** 20 + 1)), 1)).toThrow('more than the limit of 1 MiB');
  });

  it('does not confuse two different lone surrogates', () => {
    expect(check(lines(GOOD).replace('"k"', '"\ud800"'))[1]).toMatch(/^f: line 1: holds half of a surrogate/);
    expect(check(lines(GOOD).replaceAll('"k"', '"\\ud800"'))[0]).toBe(0);
  });

  it('prefers the exact field name to one in another letter case', () => {
    const [call] = parseHistory(lines(GOOD).replace('"call":0', '"Call":"a note","call":0'));
    expect(call?.call).toBe(0);
  });
});

describe('input files of commands', () => {
  let directory = '';
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'saved-'));
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  it('may be UTF-8 or UTF-16, with or without a byte order mark', () => {
    const file = join(directory, 'scenario.json');
    for (const bytes of [
      Buffer.from('{"é":1}'),
      Buffer.from('\ufeff{"é":1}'),
      utf16('\ufeff{"é":1}', 'big'),
    ]) {
      writeFileSync(file, bytes);
      expect(readInput(file)).toBe('{"é":1}');
    }
    writeFileSync(file, Buffer.from('{"é":1}', 'latin1'));
    expect(() => readInput(file)).toThrow(`${file} is not UTF-8 text: save it in that encoding`);
  });

  it('are read from disk and checked', () => {
    const file = join(directory, 'history.jsonl');
    writeFileSync(file, '');
    expect(checkCommand([file])).toBe(2);
  });
});
