import { describe, expect, it } from 'vitest';
import { checkCalls } from '../../../sim/check/check_calls.ts';
import { parseHistory, parseModelHistory } from '../../../sim/check/history_file.ts';
import { checkModel, type Model } from '../../../sim/check/own_model.ts';
import { UsageError } from '../../../sim/cli/arguments.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { runCheck } from './run_check.ts';

/** Each event is `process type f value`, and perhaps more fields. */
function edn(...events: string[]): string {
  return events
    .map((event) =>
      event.replace(/^(\S+) (\S+) (\S+) (.*)$/, '{:process $1, :type :$2, :f :$3, :value $4}\n'),
    )
    .join('');
}

/** An invocation and its completion. */
function done(f: string, value: string, answer = value, type = 'ok'): string[] {
  return [`0 invoke ${f} ${value}`, `0 ${type} ${f} ${answer}`];
}

const WRITE = done('write', '1');
const read = (value: string): string[] => done('read', 'nil', value);

describe("Jepsen's histories", () => {
  it.each<[string, (text: string) => string]>([
    ['one map a line', (text) => text],
    ['one vector after a comment', (text) => `; a "run"\n[${text}]`],
    ['one list', (text) => `(${text})`],
    ['tagged records', (text) => text.replaceAll('{', '#jepsen.history.Op{:index -1, :time -1, ')],
    ['named processes', (text) => text.replaceAll(':process 0', ':process :n1')],
    ['names in other letters', (text) => text.replace(':write', ':WRITE').replace(':type', ':Type')],
    ['joined files with byte order marks', (text) => text.replaceAll('{', '\ufeff{')],
    ['equal times', (text) => text.replaceAll('{', '{:time 0, ')],
    [
      'JSON',
      (text) =>
        text
          .replace(/:(\w+) :?(\w+)/g, '"$1":"$2"')
          .replace(/"(\d+)"/g, '$1')
          .replaceAll('"nil"', 'null'),
    ],
  ])('are read as %s', async (_name, save) => {
    const start = [...WRITE, ':nemesis info start nil', '5 info note nil'];
    expect(await runCheck(save(edn(...start, ...read('1'))))).toMatchObject({ code: 0 });
    expect(await runCheck(save(edn(...start, ...read('nil'))))).toMatchObject({ code: 1 });
  });

  it.each<[string, number, string[]]>([
    ['a failed write has no effect', 1, [...done('write', '1', '1', 'fail'), ...read('1')]],
    [
      'a failed cas says nothing about the value',
      0,
      [...WRITE, ...done('cas', '[1 2]', '[1 2]', 'fail'), ...read('1')],
    ],
    [
      'a write may take effect after its :info',
      0,
      [...done('write', '1', ':timeout', 'info'), ...read('nil'), ...read('1')],
    ],
    ['a write that never completes may take effect', 0, ['1 invoke write 1', ...read('1')]],
    ['a write cannot take effect before its invocation', 1, [...read('1'), '1 invoke write 1']],
    [
      'nil can be written',
      0,
      [
        ...WRITE,
        ...done('cas', '[1 nil]'),
        ...done('cas', '[nil 2]'),
        ...done('write', 'nil'),
        ...read('nil'),
      ],
    ],
    [
      'tuples name independent registers',
      0,
      [...done('write', '[1 5]'), ...done('write', '[2 6]'), ...done('read', '[1 nil]', '[1 5]')],
    ],
    ['a cas shows that values are tuples', 1, [...done('write', '[1 5]'), ...done('cas', '[2 [5 6]]')]],
    ['a namespace belongs to the keys of its map', 1, [...done('write', '#:a{:x 1}'), ...read('#:b{:x 1}')]],
    ['a namespace can be written out', 0, [...done('write', '#:a{:x 1}'), ...read('{:a/x 1}')]],
    [':key names a register', 0, [...done('write', '1 :key :a'), ...done('read', 'nil :key :b')]],
    [
      'a transaction sees its own appends',
      0,
      [...done('txn', '[[:r 1 nil] [:append 1 2] [:r 1 nil]]', '[[:r 1 []] [:append 1 2] [:r 1 [2]]]')],
    ],
    [
      'elements do not run together',
      1,
      [
        ...done('txn', '[[:w 2 1] [:append 1 1] [:append 1 2]]'),
        ...done('txn', '[[:r 1 nil]]', '[[:r 1 ["1][2"]]]'),
      ],
    ],
    [
      'a transaction is atomic',
      1,
      [
        '1 invoke txn [[:w :x 1] [:w :y 1]]',
        ...done('txn', '[[:r :x nil] [:r :y nil]]', '[[:r :x 1] [:r :y nil]]'),
      ],
    ],
    [
      'the times decide if they run backwards',
      0,
      [...done('read', 'nil :time 3', '1 :time 4'), '1 invoke write 1 :time 1', '1 ok write 1 :time 2'],
    ],
    [
      'the index overrules the times',
      1,
      [...done('read', 'nil :time 3 :index 0', '1 :time 4 :index 1'), '1 invoke write 1 :time 1 :index 2'],
    ],
  ])('%s', async (_name, code, events) => {
    expect(await runCheck(edn(...events))).toMatchObject({ code });
  });

  it.each<[string, string[]]>([
    [
      'line 3: the built-in model has :read, :write, :cas and :txn, but no :add',
      [...WRITE, ...done('add', '1')],
    ],
    ['line 2: process 0 invokes while its operation of line 1 is in flight', [WRITE[0], WRITE[0]]],
    ['line 1: process 0 completes an operation that it did not invoke', [WRITE[1]]],
    ['line 2: process 0 completes :read, but invoked :write in line 1', [WRITE[0], '0 ok read 1']],
    ['line 2: value differs from that of its invocation in line 1: 2', done('write', '1', '2')],
    ['line 2: value has another key than its invocation', done('read', '[1 nil]', '[2 nil]')],
    ['line 1: value is no [key value] tuple', [...WRITE, ...done('read', '[1 nil]')]],
    [
      'line 3: pairs may be [key value] tuples or the values of one register',
      [...done('write', '[1 2]'), ...read('[1 2]')],
    ],
    ['line 1: value is no pair of the old and the new value: 1', done('cas', '1')],
    ['line 2: value[0][0] is not one of r, w, append', done('txn', '[[:inc 1 1]]')],
    [
      'line 2: value[1][2] is appended to the key 1, which is also written',
      done('txn', '[[:w 1 1] [:append 1 2]]'),
    ],
    ['line 2: index is 0 after 5', done('write', '1 :index 5', '1 :index 0')],
    ['line 2: time is before the invocation', done('write', '1 :time 5', '1 :time 4')],
    ['no operation succeeded (1 refused', done('cas', '[1 2]', '[1 2]', 'fail')],
    [
      'line 3: time is before the previous event of process 0',
      [...done('write', '1 :time 8', '1 :time 9'), ...done('read', 'nil :time 5', 'nil :time 6')],
    ],
    [
      'line 3: has no :time',
      [...done('read', 'nil :time 8', 'nil :time 9'), '1 invoke write 1', '1 ok write 1 :time 2'],
    ],
    [
      'line 3: value may say what to read',
      [...done('write', '[[:w 0 1]]'), ...done('read', '[[:r 0 nil]]', '[[:r 0 1]]')],
    ],
    ['line 2: value has other micro-operations than its invocation', done('txn', '[[:w :x 1]]', '[]')],
    [
      'line 2: value has other micro-operations than its invocation',
      done('txn', '[[:w :x 1]]', '[[:w :x 2]]'),
    ],
    ['line 2: key is not that of its invocation', done('write', '1', '1 :key :a')],
    ['line 2: value may be the value that was written', done('write', 'nil', '3', 'info')],
    ['line 2: is not EDN: write nil instead of null', read('null')],
    ['the history holds no operation', [':nemesis info start nil']],
  ])('are refused: %s', async (message, events) => {
    expect(await runCheck(edn(...events))).toEqual({
      code: 2,
      output: expect.stringContaining(`f: ${message}`),
    });
  });

  it('need no :process, and no value in the invocation of a read', async () => {
    const text = edn(...done('txn', '[[:append :x 1] [:r :x]]', '[[:append :x 1] [:r :x [1]]]'));
    expect(await runCheck(text.replaceAll(':process 0,', ''))).toMatchObject({ code: 0 });
    expect((await runCheck(text.replace(':process 0, :type :ok', ':type :ok'))).output).toBe(
      'f: line 2: process is missing\n',
    );
  });

  it('are refused with the number of the record if they are on one line', async () => {
    const text = edn(...WRITE, WRITE[1]).replaceAll('\n', '');
    expect((await runCheck(`[${text}]`)).output).toMatch(/^f: line 1, record 3: process 0 completes/);
  });

  it('show the end of a long list', async () => {
    const appends = Array.from({ length: 20 }, (_none, at) => done('txn', `[[:append :x ${at}]]`));
    const { output } = await runCheck(
      edn(...appends.flat(), ...done('txn', '[[:r :x nil]]')),
      '--order',
      'program',
    );
    expect(output).toMatch(/could only have been: x = \.\.\..*\[18\]\[19\]\n/);
  });

  it('are told from the log that Jepsen writes beside them', async () => {
    expect((await runCheck('0\t:invoke\t:read\tnil\n')).output).toContain('check its history.edn instead');
  });

  it('get the same verdict from the built-in model and from an own model of a register', () => {
    const register: Model = {
      initial: null,
      step(state, op) {
        const { type, value } = op as { type: string; value: number[] };
        if (type === 'cas') return state === value[0] ? [value[1]] : null;
        return type === 'read' ? [state, state] : [value];
      },
    };
    const random = new SimRandom('jepsen');
    const pick = (...texts: string[]): string => texts[random.below(texts.length)];
    let goodCount = 0;
    for (let run = 0; run < 150; run++) {
      const inFlight = new Map<number, string>();
      const events = Array.from({ length: 14 }, () => {
        const process = random.below(3);
        const op = inFlight.get(process) ?? pick('read nil', 'write 1', 'write 2', 'cas [1 2]', 'cas [2 1]');
        if (inFlight.delete(process))
          return `${process} ${pick('ok', 'ok', 'ok', 'fail', 'info')} ${op.replace('nil', pick('1', '2', 'nil'))}`;
        inFlight.set(process, op);
        return `${process} invoke ${op}`;
      });
      const text = edn(...WRITE, ...events);
      const isGood = checkCalls(parseHistory(text)).type === 'linearizable';
      expect(checkModel(register, parseModelHistory(text)).type === 'linearizable', text).toBe(isGood);
      goodCount += Number(isGood);
    }
    expect(Math.min(goodCount, 150 - goodCount)).toBeGreaterThan(25);
  });
});

describe('list-append histories', () => {
  const APPEND = done('txn', '[[:append :x 1]]');
  const readX = (list: string): string[] => done('txn', '[[:r :x nil]]', `[[:r :x ${list}]]`);

  it.each<[string[], string[], number, string]>([
    [[...APPEND, ...readX('[1]')], [], 0, 'strict-serializable: 2 transactions\n'],
    [[...APPEND, ...readX('nil')], [], 1, 'not strict-serializable\nG-single-process'],
    [[...APPEND, ...readX('nil')], ['--level', 'serializable'], 0, 'serializable: 2 transactions\n'],
    [
      [...done('txn', '[[:append :x 1]]', 'nil', 'fail'), ...readX('[1]')],
      [],
      1,
      'not strict-serializable\nG1a',
    ],
    [[...done('txn', '[[:append :x 1]]', 'nil', 'info'), ...readX('[1]')], [], 0, 'strict-serializable'],
    [[...APPEND, ...APPEND, ...readX('[1 1]')], [], 0, 'linearizable: 3 operations'],
    [[...APPEND, ...readX('1')], [], 2, 'f: line 4: value[0][2] is not a list: 1'],
    [done('txn', '[[:append :x 1]]', 'nil', 'info'), [], 2, 'f: no operation succeeded'],
  ])('%j with %j exit with %i', async (events, options, code, start) => {
    const { code: found, output } = await runCheck(edn(...events), ...options);
    expect([found, output.slice(0, start.length)]).toEqual([code, start]);
  });

  it.each<[string, string]>([
    ['line 4: value[0][2] was appended to the key x in line 1 too', edn(...APPEND, ...APPEND)],
    ['line 2: value[0][2] is written, but a list-append history', edn(...done('txn', '[[:w :x 1]]'))],
    ['line 1: a list-append history has only :txn, but no :write', edn(...WRITE)],
    ['line 2: value[0][2] is null', edn(...done('txn', '[[:append :x nil]]'))],
    ['line 2: value[0] is no micro-operation', edn(...done('txn', '[[:r :x]]'))],
    ["line 1: is no event of Jepsen's", '{"process":0,"call":1}'],
    ['the history holds no operation', ''],
  ])('are refused with --level: %s', async (message, text) => {
    expect(await runCheck(text, '--level', 'serializable')).toEqual({
      code: 2,
      output: expect.stringContaining(`f: ${message}`),
    });
  });

  it.each([
    ['--level', 'linearizable'],
    ['--level', 'serializable', '--order', 'program'],
    ['--level', 'serializable', '--model', 'm.mjs'],
  ])('do not take %s %s %s', async (...options) => {
    await expect(runCheck(edn(...APPEND), ...options)).rejects.toThrow(UsageError);
  });
});
