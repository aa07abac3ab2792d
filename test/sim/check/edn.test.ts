import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ednRecords } from '../../../sim/check/edn.ts';
import { HistoryFileError } from '../../../sim/check/history_field.ts';
import { parseHistory, parseModelHistory } from '../../../sim/check/history_file.ts';
import { LongNumber } from '../../../sim/check/long_number.ts';

function valuesOf(text: string): unknown[] {
  return Array.from(ednRecords(Buffer.from(text)), ({ value }) => value);
}

interface Written {
  readonly text: string;
  readonly value: unknown;
}

const gap = fc.constantFrom(' ', ', ', '\r\n', ' ; ] "\n', ' #_ [1 #_ 2] ', ' #_#_ 1 #tag {} ');
const { form } = fc.letrec<{ form: Written }>((tie) => ({
  form: fc.oneof(
    { maxDepth: 3 },
    fc
      .oneof(fc.integer(), fc.boolean(), fc.string({ unit: 'binary' }), fc.string())
      .map((value) => ({ text: JSON.stringify(value), value })),
    fc.stringMatching(/^[a-zé][a-z/?.-]{0,15}$/).map((value) => ({ text: `:${value}`, value })),
    tie('form').map(({ text, value }) => ({ text: `#my/tag ${text}`, value })),
    fc
      .tuple(fc.array(tie('form'), { maxLength: 4 }), gap, fc.constantFrom('[]', '()'))
      .map(([items, between, [open, close]]) => ({
        text: `${open}${items.map(({ text }) => text + between).join('')}${close}`,
        value: items.map(({ value }) => value),
      })),
    fc.tuple(tie('form'), tie('form'), gap).map(([a, b, between]) => ({
      text: `{:a${between}${a.text} 7 ${b.text}${between}}`,
      value: { a: a.value, 7: b.value },
    })),
  ),
}));

describe('EDN', () => {
  it('reads back any nested value', async () => {
    await fc.assert(
      fc.property(form, ({ text, value }) => {
        expect(valuesOf(`{:v ${text}}\n[{:v ${text}}]`)).toEqual([{ v: value }, { v: value }]);
      }),
      { seed: 38, numRuns: 300 },
    );
  });

  it('reads what Clojure prints', () => {
    const text = String.raw`nil +1 2N 1.5M 1.0E3 ##-Inf 1/2 \a \newline \] \u00e9 a.b/c #{1} {[1] 2} #"a b" #'var
      #inst "2020" #object[Foo 0x1f "x"] 9007199254740993 {:__proto__ 1}`;
    expect(valuesOf(text)).toEqual([
      ...[null, 1, 2, 1.5, 1000, Number.NEGATIVE_INFINITY, '1/2', 'a', '\n', ']', 'é', 'a.b/c'],
      ...[new Set([1]), new Map([[[1], 2]]), '#"a b"', "#'var", '2020', ['Foo', '0x1f', 'x']],
      ...[new LongNumber('9007199254740993'), JSON.parse('{"__proto__":1}')],
    ]);
  });

  it.each([
    ['{:a 1}\r{:a 1\r{:a 1}', 'line 2: is not EDN: its { has no end'],
    ['[{:a 1}\r\n{:a 1}', 'line 1: is not EDN: its [ has no end'],
    ['{:a "\n"}\n{:a "x}', 'line 3: is not EDN: a string has no end'],
    ['{:a [1\n}', 'line 2: is not EDN: } does not close the [ of line 1'],
    ['{:a 1}}', '} closes nothing'],
    ['{:a 1 :b}', 'a map has a key without a value'],
    ['\n{:a 1 :a 2}', 'line 2: a is there twice'],
    ['{:a "\\q"}', 'the unknown escape \\q'],
    ['{:a #<Foo bar>}', '#<Foo is an object that Clojure cannot read back'],
    ['['.repeat(5000), 'nested more than 1000 deep'],
  ])('names the line and the cause of an error (%#)', (text, message) => {
    expect(() => valuesOf(text)).toThrow(message);
  });

  it('is read or refused with a line, whatever is damaged', async () => {
    const sample = `[{:process 0 :type :invoke :f :txn :value [[:append 1 2] [:r 1 nil]] :time 1 :index 0}
      {:process 0 :type :ok :f :txn :value [[:append 1 2] [:r 1 [2]]] :time 2 :index 1}
      {:process 1 :type :invoke :f :cas :value [1 [2 3]]} {:process 1 :type :ok :f :cas :value [1 [2 3]]}]`.split(
      ' ',
    );
    const junk = fc.constantFrom(
      '',
      'nil',
      '[]',
      '{}',
      '#{}',
      '{[] 1}',
      '"',
      '#_',
      '#',
      '\\',
      ']',
      '1e999',
      '##NaN',
      ':x',
    );
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(sample.length - 1), junk), { maxLength: 2 }), (changes) => {
        const text = changes.reduce((words, [at, word]) => words.with(at, word), sample).join(' ');
        for (const parse of [parseHistory, parseModelHistory]) {
          try {
            parse(text);
          } catch (error) {
            expect(error).toBeInstanceOf(HistoryFileError);
          }
        }
      }),
      { seed: 38, numRuns: 500 },
    );
  });
});
