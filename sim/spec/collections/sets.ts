/** The model of sets. */
import type { Answer } from '../answer.ts';
import type { Commands } from './arguments.ts';
import { addTo, type Keys, read, removeFrom, type Step, sizeOf, write } from './model.ts';

const OPERATIONS = ['SUNION', 'SINTER', 'SDIFF'] as const;

export const SETS: Commands = {
  adding: [
    ({ key, names }) => write(['SADD', key, ...names], (keys) => addNames(keys.open(key, 'set'), names)),
  ],
  others: [
    ({ key, names }) => write(['SREM', key, ...names], (keys) => removeFrom(keys.read(key, 'set'), names)),
    ({ key }) =>
      write(
        ['SPOP', key],
        (keys, seen) => {
          const set = keys.read(key, 'set');
          if (sizeOf(set) === 0) return null;
          return removeFrom(set, [String(seen)]) === 1 ? String(seen) : `a member, which ${seen} is not`;
        },
        { choices: (keys) => (keys.stored(key)?.kind === 'set' ? Object.keys(keys.read(key, 'set')) : []) },
      ),
    ({ key, other, names: [name] }) =>
      write(['SMOVE', key, other, name], (keys) => {
        if (keys.stored(key) === null) return 0;
        keys.read(other, 'set');
        if (removeFrom(keys.read(key, 'set'), [name]) === 0) return 0;
        addNames(keys.open(other, 'set'), [name]);
        return 1;
      }),
    ({ key, other, third, pick }) => {
      const operation = pick(OPERATIONS);
      return write([`${operation}STORE`, other, key, third], (keys) => {
        const result = {};
        addNames(result, combine(keys, operation, key, third));
        return keys.replace(other, 'set', result);
      });
    },
    ({ key, other, pick }) => {
      const operation = pick(OPERATIONS);
      return read([operation, key, other], (keys) => combine(keys, operation, key, other), { sort });
    },
    ({ key, names }) =>
      read(['SMISMEMBER', key, ...names], (keys) => names.map((name) => keys.read(key, 'set')[name] ?? 0)),
    ({ key }) => read(['SCARD', key], (keys) => sizeOf(keys.read(key, 'set'))),
    ({ key }) => members(key),
  ],
  whole: (key) => [members(key)],
};

export function addNames(set: Record<string, 1>, names: readonly string[]): number {
  return addTo(
    set,
    names.map((name) => [name, 1]),
  );
}

function members(key: string): Step {
  return read(['SMEMBERS', key], (keys) => Object.keys(keys.read(key, 'set')).sort(), { sort });
}

function combine(
  keys: Keys,
  operation: (typeof OPERATIONS)[number],
  first: string,
  second: string,
): string[] {
  const [a, b] = [keys.read(first, 'set'), keys.read(second, 'set')];
  const names = Object.keys({ ...a, ...b }).sort();
  if (operation === 'SUNION') return names;
  return names.filter((name) => name in a && name in b === (operation === 'SINTER'));
}

function sort(answer: Answer): Answer {
  return Array.isArray(answer) ? answer.toSorted() : answer;
}
