import { describe, expect, it } from 'vitest';
import type { Mutant } from '../../../sim/database/mutants/mutant.ts';
import { hiddenMutants, insertBugSwitches } from '../../../sim/database/mutants/switches.ts';

const SOURCE = `const FIRST = 1;
class Counter {
  #count = FIRST;
  get next(): number {
    const add = (by: number): void => {
      this.#count += by;
    };
    add(2);
    return this.#count;
  }
}
return new Counter().next;`;

function mutant(name: string, find: string, replace: string): Mutant {
  return { name, what: name, file: 'src/counter.ts', find, replace };
}

const MUTANTS = [
  mutant('inner', 'this.#count += by;', 'this.#count -= by;'),
  mutant('outer', 'add(2);', 'add(3);'),
  mutant('left out', '    add(2);\n', ''),
  mutant('of the module', 'FIRST = 1', 'FIRST = 10'),
];

/** Evaluates the source with these bugs switched on. */
function run(text: string, bugs: number[], entered = new Uint8Array(5)): unknown {
  const code = text.replaceAll(/: (number|void)(?= (=>|\{)|\))/g, '');
  const switches = [0, 1, 2, 3].map((bug) => Number(bugs.includes(bug)));
  return new Function('$bugs', '$entered', code)(switches, entered);
}

describe('a source with a switch for each bug', () => {
  const numbers = new Map(MUTANTS.map(({ name }, at) => [name, at + 1]));
  // The final `return` is valid only in a function, so only the text before it is a module.
  const end = SOURCE.indexOf('return new');
  const text = insertBugSwitches(SOURCE.slice(0, end), MUTANTS, numbers) + SOURCE.slice(end);

  it('behaves like the original, or like the mutant that is switched on', () => {
    expect([0, 1, 2, 3].map((bug) => run(text, [bug]))).toEqual([3, -1, 4, 1]);
  });

  it('names the bugs that another in the same or an outer function would hide', () => {
    const hidden = (mutants: Mutant[]) =>
      hiddenMutants(SOURCE.slice(0, end), mutants).map(({ name }) => name);
    expect(hidden(MUTANTS)).toEqual(['inner', 'left out']);
    expect(hidden([MUTANTS[0], MUTANTS[3]])).toEqual([]);
  });

  it('notes the bugs whose function has run', () => {
    const entered = new Uint8Array(5);
    run(text, [3], entered);
    expect([...entered]).toEqual([0, 0, 1, 1, 0]);
  });

  it('has no switch for code outside functions', () => {
    expect([...numbers]).toEqual([
      ['inner', 1],
      ['outer', 2],
      ['left out', 3],
    ]);
  });
});
