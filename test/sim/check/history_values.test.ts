import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { formatHistory, parseHistory, parseModelHistory } from '../../../sim/check/history_file.ts';
import { runCheck } from './run_check.ts';

/** Every part is JSON text. */
function write(value: string, call = '0', returned = '1', process = '0'): string {
  return `{"process":${process},"call":${call},"return":${returned},"op":{"type":"write","key":7,"value":${value}},"result":{"type":"ok"}}\n`;
}

function read(value: string, call = '2', returned = '3', process = '1'): string {
  return `{"process":${process},"call":${call},"return":${returned},"op":{"type":"read","key":7},"result":{"type":"ok","value":${value}}}\n`;
}

describe('times in a history', () => {
  it('are exact beyond 2^53, and shown as they were written', async () => {
    const ns = (last: number): string => `170000000000000000${last}`;
    const written = write('1', ns(1), ns(2), '"ann"');
    expect((await runCheck(written + read('null', ns(2), ns(4)))).code).toBe(0);
    const stale = written + read('null', `"${ns(3)}"`, ns(4), '"bob"');
    const { output } = await runCheck(stale);
    expect(output).toContain(`of process bob (called at ${ns(3)}, returned at ${ns(4)})`);
    expect(output).toContain(`${ns(1)}  ${ns(2)}  ann `);
    expect(parseHistory(formatHistory(parseHistory(stale)))).toEqual(parseHistory(stale));
    expect((await runCheck(write('1', ns(2), ns(1)))).output).toBe('f: line 1: return is before the call\n');
  });

  it('keep their order in any spelling', async () => {
    const spellings = [
      (ns: bigint) => `${ns}`,
      (ns: bigint) => `"${ns}"`,
      (ns: bigint) => `${ns}.00`,
      (ns: bigint) => `${ns}0e-1`,
    ];
    const inSeconds = (ns: bigint): string => `${ns}`.replace(/\d{9}$/, '.$&');
    const time = fc.tuple(fc.bigInt(-300n, 300n), fc.constantFrom(...spellings));
    const base = fc.constantFrom(2n ** 53n, 1_700_000_000_000_000_000n, -(2n ** 63n), 10n ** 12n);
    await fc.assert(
      fc.property(base, fc.array(time, { minLength: 1 }), fc.boolean(), (start, times, isSeconds) => {
        const texts = times.map(([offset, spell]) => (isSeconds ? inSeconds : spell)(start + offset));
        const calls = parseHistory(texts.map((text) => write('1', text, text)).join(''));
        expect(calls.map((a) => calls.map((b) => a.call < b.call))).toEqual(
          times.map(([a]) => times.map(([b]) => a < b)),
        );
      }),
      { seed: 38 },
    );
  });

  it('stay numbers if doubles keep their order', () => {
    const [call] = parseHistory(write('1', '0.30000000000000004', '9007199254740991'));
    expect([call.call, call.return, call.written]).toEqual([0.1 + 0.2, Number.MAX_SAFE_INTEGER, undefined]);
  });
});

describe('values in a history', () => {
  it.each([
    ['1', '1.0', 0],
    ['1', '"1"', 0],
    ['1', '2', 1],
    ['false', 'null', 1],
    ['9007199254740993', '9007199254740993', 0],
    ['9007199254740993', '"9007199254740993"', 0],
    ['9007199254740993', '9007199254740992', 1],
    ['{"a":1,"b":[2]}', '{"b":[2],"a":1}', 0],
    ['{"a":[9007199254740993]}', '{"a":[9007199254740992]}', 1],
    ['[1,2]', '[2,1]', 1],
  ])('writing %s and reading %s exits with %i', async (written, answered, code) => {
    expect((await runCheck(write(written) + read(answered))).code).toBe(code);
  });

  it('reach an own model unchanged, with large integers as bigints', async () => {
    await fc.assert(
      fc.property(fc.json({ maxDepth: 3 }), fc.bigInt(2n ** 53n, 2n ** 80n), (json, large) => {
        const value = JSON.parse(json, (_name, one) => (typeof one === 'number' ? one % 1e15 || 0 : one));
        const [{ op }] = parseModelHistory(write(`[${JSON.stringify(value)},-${large},"\\"${large}"]`));
        expect(op).toEqual({ type: 'write', key: 7, value: [value, -large, `"${large}`] });
      }),
      { seed: 38 },
    );
  });

  it('are refused past their limits, and where a list would be taken for a string', () => {
    const deep = `${'['.repeat(20_000)}1234567890123456789${']'.repeat(20_000)}`;
    expect(() => parseHistory(write(deep))).toThrow(/^line 1\b.* is nested too deep/);
    expect(() => parseHistory(write(deep.slice(19_700, -19_700)))).toThrow(
      'op.value is nested more than 200 deep',
    );
    expect(() => parseHistory(write('9'.repeat(1001)))).toThrow(
      'op.value has a number of more than 1000 digits',
    );
    expect(() => parseHistory(write('1', '1.000000000000000e-99999999'))).toThrow('call has too many digits');
    expect(() => parseHistory(write('"a"').replace('write', 'append') + read('["a"]'))).toThrow(
      'line 2: result.value is a list, but append joins strings',
    );
  });
});

describe('a field that would be ignored, but changes the meaning', () => {
  it.each([
    ['{"type":"cas","key":"k","expected":1,"value":2}', 'false', "result.value is false, but 'ok' means"],
    ['{"type":"increment","key":"k","value":5}', '5', 'op.value is not the amount'],
    ['{"type":"transaction","guard":{},"steps":[]}', '[]', 'op.guard is unknown'],
  ])('is refused in %s', (op, value, message) => {
    const line = `{"process":0,"call":0,"return":1,"op":${op},"result":{"type":"ok","value":${value}}}`;
    expect(() => parseHistory(line)).toThrow(message);
  });
});

describe('named processes', () => {
  it('get numbers that no other process has', () => {
    const names = ['"ann"', '0', '"bob"', '"2"', '"ann"', '9007199254740993', '9007199254740992'];
    const calls = parseHistory(names.map((name) => write('1', '0', '1', name)).join(''));
    expect(calls.map(({ process }) => process)).toEqual([1, 0, 3, 2, 1, 4, 5]);
  });
});
