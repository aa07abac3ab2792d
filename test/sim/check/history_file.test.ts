import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { formatHistory, HistoryFileError, parseHistory } from '../../../sim/check/history_file.ts';
import { smallHistories } from './random_calls.ts';

/** A valid line with the given fields replaced. */
function line(parts: Readonly<Record<string, unknown>> = {}): string {
  const op = { type: 'write', key: 'k', value: '1' };
  return JSON.stringify({ process: 0, call: 12, return: 15, op, result: { type: 'ok' }, ...parts });
}

function readLine(value: unknown): string {
  return line({ op: { type: 'read', key: 'k' }, result: { type: 'ok', value } });
}

/** The message of the error that the text is refused with. */
function refusal(text: string | Uint8Array): string {
  try {
    parseHistory(text);
  } catch (error) {
    if (error instanceof HistoryFileError) return error.message;
    throw error;
  }
  return 'accepted';
}

describe('history files', () => {
  it('round-trip every kind of operation', async () => {
    await fc.assert(
      fc.property(smallHistories(7), (calls) => {
        const written = formatHistory(calls);
        const lines = written.trim().split('\n');
        expect(lines.length).toBe(Math.max(1, calls.length));
        const sorted = [...calls].sort((a, b) => a.call - b.call || a.id - b.id);
        const expected = sorted.map((call, id) => ({
          ...call,
          id,
          // The format cannot express a call that returned with an unknown result.
          return: call.result.type === 'unknown' ? null : call.return,
        }));
        expect(parseHistory(written)).toEqual(expected);
      }),
    );
  });

  it('may report a transaction as executed, without its results', () => {
    const steps = [{ type: 'write', key: 'k', value: '1' }];
    const text = `${line({ op: { type: 'transaction', guards: [], steps } })}\n`;
    const calls = parseHistory(text);
    expect(calls[0]?.result).toEqual({ type: 'ok' });
    expect(formatHistory(calls)).toBe(text);
  });

  it('may contain empty lines, LF or CRLF, and unknown fields', () => {
    const text = `${line()}\r\n\n${line({ comment: 'not read' })}`;
    expect(parseHistory(text).map(({ id, call }) => [id, call])).toEqual([
      [0, 12],
      [1, 12],
    ]);
  });

  it('may omit fields that have a default', () => {
    const ops = [{ type: 'scan' }, { type: 'increment', key: 'n' }, { type: 'transaction', steps: [] }];
    const text = ops.map((op) => line({ op, return: null, result: { type: 'unknown' } })).join('\n');
    expect(parseHistory(text).map(({ op }) => op)).toEqual([
      { type: 'scan', prefix: '', from: null, to: null, limit: null },
      { type: 'increment', key: 'n', by: 1 },
      { type: 'transaction', guards: [], steps: [] },
    ]);
  });

  it('are refused with an error that names the line and the field', () => {
    expect(refusal(`${line()}\n{"process":0,`)).toMatch(/^line 2: is not JSON: ./);
    expect(refusal('5')).toBe('line 1: is not an object: 5');
    expect(refusal(line({ process: 1.5 }))).toBe('line 1: process is neither a whole number nor a name: 1.5');
    expect(refusal(line({ call: undefined }))).toBe('line 1: call is missing');
    expect(refusal(line().replace('12', '1e999'))).toBe('line 1: call has too many digits: Infinity');
    expect(refusal(line({ return: undefined }))).toBe('line 1: return is missing');
    expect(refusal(line({ return: 11 }))).toBe('line 1: return is before the call');
    expect(refusal(line({ return: null }))).toBe("line 1: return is null, but the result is 'ok'");
    expect(refusal(line({ op: { type: 'wriet', key: 'k' } }))).toMatch(
      /^line 1: op.type is not one of read, write,/,
    );
    expect(refusal(line({ op: { type: 'append', key: 'k', value: 1 } }))).toBe(
      'line 1: op.value is not a string: 1',
    );
    expect(refusal(line({ op: { type: 'cas', key: 'k', value: '1' } }))).toBe(
      'line 1: op.expected is missing',
    );
    expect(refusal(line({ result: { type: 'done' } }))).toBe(
      'line 1: result.type is not one of ok, fail, unknown: "done"',
    );
    expect(refusal(readLine(undefined))).toBe('line 1: result.value is missing');
  });

  it('may have a byte order mark before any line, as joined files do', () => {
    const mark = '\uFEFF';
    const bytes = new TextEncoder().encode(`${mark}${line()}\n${line()}`);
    expect(parseHistory(bytes)).toEqual(parseHistory(`${mark}${line()}\n${line()}`));
    expect(parseHistory(bytes)).toHaveLength(2);
    expect(parseHistory(`${line()}\n${mark}${line()}`)).toHaveLength(2);
  });

  it('parse the same from bytes as from a string', () => {
    const key = line({ op: { type: 'write', key: 'schlüssel ☃ 🗝', value: '' } });
    const text = `${key}\r\n\n${line()}\n${readLine(null)}`;
    expect(parseHistory(new TextEncoder().encode(text))).toEqual(parseHistory(text));
    expect(parseHistory(new Uint8Array(0))).toEqual([]);
  });

  it('are refused if they are not valid UTF-8, which could merge two keys', () => {
    const [head, tail] = readLine(null).split('"k"');
    const of = (byte: number): Buffer =>
      Buffer.concat([Buffer.from(`${line()}\n${head}"`), Buffer.of(byte), Buffer.from(`"${tail}\n`)]);
    expect(refusal(of(0x6b))).toBe('accepted');
    expect(refusal(of(0xff))).toBe('line 2: is not UTF-8: save the file in that encoding');
    expect(refusal(of(0xe2))).toBe('line 2: is not UTF-8: save the file in that encoding');
    expect(refusal(new Uint8Array((1 << 28) + 1))).toBe('line 1: is longer than 268435456 bytes');
  });

  it('are refused if an object has a duplicate field', () => {
    const twice = (text: string, what: string): string => line().replace(text, `${text},${what}`);
    expect(refusal(twice('"call":12', '"call":13'))).toBe('line 1: call is there twice');
    expect(refusal(twice('"key":"k"', '"key":"k"'))).toBe('line 1: op.key is there twice');
    expect(refusal(twice('"key":"k"', '"k\\u0065y":"j"'))).toBe('line 1: op.key is there twice');
    const steps = '[{"type":"read","key":"a"},{"type":"read","key":"b","key":"c"}]';
    const transaction = `{"type":"transaction","steps":${steps}}`;
    expect(refusal(line().replace(/\{"type":"write"[^}]*\}/, transaction))).toBe(
      'line 1: op.steps[1].key is there twice',
    );
  });

  it('may repeat a name in different objects, and have quotes, commas and brackets in strings', () => {
    const text = line({ op: { type: 'write', key: '"call":1,"call":2,{', value: '\\"]},"key":' } });
    expect(parseHistory(text)).toHaveLength(1);
    const comment = { call: 1, op: [{ call: 1 }, { call: 2 }, [], {}], result: ['call', 'call'] };
    expect(parseHistory(line({ comment }))).toHaveLength(1);
  });

  it('are refused with the name of the invalid field, for every field', () => {
    const junk = [undefined, null, true, 1.5, 'x', [], {}];
    const wrong: [string, (value: unknown) => string, unknown[]][] = [
      ['process', (process) => line({ process }), [...junk.filter((one) => one !== 'x'), ' ']],
      ['call', (call) => line({ call }), junk.filter((one) => one !== 1.5)],
      ['return', (value) => line({ return: value }), junk.filter((one) => one !== 1.5)],
      ['op', (op) => line({ op }), junk],
      ['result', (result) => line({ result }), junk],
      ['op.type', (type) => line({ op: { type, key: 'k', value: '' } }), junk],
      ['op.key', (key) => line({ op: { type: 'write', key, value: '' } }), [undefined, null]],
      ['op.value', (value) => line({ op: { type: 'write', key: 'k', value } }), [undefined, null]],
      ['result.type', (type) => line({ result: { type } }), junk],
    ];
    for (const [field, make, values] of wrong) {
      for (const value of values) {
        // A value that is not an object has no `type` field.
        const names = field === 'op' || field === 'result' ? [field, `${field}.type`] : [field];
        const message = refusal(make(value));
        expect(
          names.some((name) => message.startsWith(`line 1: ${name} `)),
          `${field} ${message}`,
        ).toBe(true);
      }
    }
    expect(refusal(line({ return: 1.5 }))).toBe('line 1: return is before the call');
    expect(refusal(line({ call: -5, return: -6 }))).toBe('line 1: return is before the call');
    expect(refusal(line({ call: -5, return: -4 }))).toBe('accepted');
  });

  it('are refused with the position of an invalid list element', () => {
    const steps = [
      { type: 'read', key: 'a' },
      { type: 'scan', prefix: '' },
    ];
    expect(refusal(line({ op: { type: 'transaction', steps } }))).toMatch(
      /^line 1: op.steps\[1\].type is not one of/,
    );
    const scanned = { type: 'ok', value: [['a', '1'], ['b']] };
    expect(refusal(line({ op: { type: 'scan' }, result: scanned }))).toBe(
      'line 1: result.value[1] is no pair of key and value',
    );
  });
});
