/** The model of hashes. */
import type { Answer } from '../answer.ts';
import type { Commands } from './arguments.ts';
import { addTo, read, removeFrom, type Step, sizeOf, write } from './model.ts';

export const HASHES: Commands = {
  adding: [
    ({ key, names, values }) => {
      const pairs = names.map((name, at) => [name, values[at]] as const);
      return write(['HSET', key, ...pairs.flat()], (keys) => addTo(keys.open(key, 'hash'), pairs));
    },
  ],
  others: [
    ({ key, names: [name], values: [value] }) =>
      write(['HSETNX', key, name, value], (keys) => {
        const hash = keys.open(key, 'hash');
        return name in hash ? 0 : addTo(hash, [[name, value]]);
      }),
    ({ key, count }) =>
      write(['HINCRBY', key, 'total', count], (keys) => {
        const hash = keys.open(key, 'hash');
        hash.total = String(Number(hash.total ?? 0) + count);
        return Number(hash.total);
      }),
    ({ key, names }) => write(['HDEL', key, ...names], (keys) => removeFrom(keys.read(key, 'hash'), names)),
    ({ key, names }) =>
      read(['HMGET', key, ...names], (keys) => names.map((name) => keys.read(key, 'hash')[name] ?? null)),
    ({ key }) => read(['HLEN', key], (keys) => sizeOf(keys.read(key, 'hash'))),
    ({ key }) => getAll(key),
  ],
  whole: (key) => [getAll(key)],
};

function getAll(key: string): Step {
  return read(['HGETALL', key], (keys) => sortPairs(Object.entries(keys.read(key, 'hash')).flat()), {
    sort: sortPairs,
  });
}

function sortPairs(answer: Answer): Answer {
  if (!Array.isArray(answer)) return answer;
  return answer.flatMap((field, at) => (at % 2 === 0 ? `${field}=${answer[at + 1]}` : [])).sort();
}
