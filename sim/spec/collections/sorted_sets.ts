/** The model of sorted sets. Scores are small integers, so many are equal. */
import type { Commands } from './arguments.ts';
import { addTo, between, type Keys, read, removeFrom, type Step, sizeOf, write } from './model.ts';

const ENDS = ['MIN', 'MAX'] as const;

export const SORTED_SETS: Commands = {
  adding: [
    ({ key, names, numbers }) => {
      const pairs = names.map((name, at) => [name, numbers[at] - 5] as const);
      const words = pairs.flatMap(([name, score]) => [score, name]);
      return write(['ZADD', key, ...words], (keys) => addTo(keys.open(key, 'zset'), pairs));
    },
  ],
  others: [
    ({ key, names: [name], count }) =>
      write(['ZINCRBY', key, count, name], (keys) => {
        const scores = keys.open(key, 'zset');
        scores[name] = (scores[name] ?? 0) + count;
        return String(scores[name]);
      }),
    ({ key, names }) => write(['ZREM', key, ...names], (keys) => removeFrom(keys.read(key, 'zset'), names)),
    ({ key, count, pick }) => {
      const end = pick(ENDS);
      return write([`ZPOP${end}`, key, count], (keys) => pop(keys, key, end, count));
    },
    ({ key, other, waitMs, pick }) => {
      const [end, names] = [pick(ENDS), pick([[other], [other, key]])];
      const run = (keys: Keys): string[] | null => {
        const found = names.find((name) => ranked(keys, name).length > 0);
        return found === undefined ? null : [found, ...pop(keys, found, end, 1)];
      };
      return write([`BZPOP${end}`, ...names, waitMs / 1000], run, { isBlocking: true });
    },
    ({ key, from, to }) =>
      write(['ZREMRANGEBYRANK', key, from, to], (keys) =>
        removeFrom(keys.read(key, 'zset'), between(ranked(keys, key), from, to)),
      ),
    ({ key, from, count }) =>
      write(['ZREMRANGEBYSCORE', key, from, `(${from + count}`], (keys) =>
        removeFrom(keys.read(key, 'zset'), scoredIn(keys, key, from, from + count)),
      ),
    ({ key, other, third }) =>
      write(['ZUNIONSTORE', other, 2, key, third, 'AGGREGATE', 'MAX'], (keys) => {
        const union: Record<string, number> = {};
        for (const source of [key, third]) {
          // The members of a plain set have the score 1.
          const scores = keys.read(source, keys.stored(source)?.kind === 'set' ? 'set' : 'zset');
          for (const [name, score] of Object.entries(scores))
            union[name] = Math.max(union[name] ?? score, score);
        }
        return keys.replace(other, 'zset', union);
      }),
    ({ key, from, count }) =>
      read(['ZRANGEBYSCORE', key, from, `(${from + count}`], (keys) =>
        scoredIn(keys, key, from, from + count),
      ),
    ({ key, names: [name] }) =>
      read(['ZRANK', key, name], (keys) =>
        name in keys.read(key, 'zset') ? ranked(keys, key).indexOf(name) : null,
      ),
    ({ key, names }) =>
      read(['ZMSCORE', key, ...names], (keys) =>
        names.map((name) => keys.read(key, 'zset')[name]?.toString() ?? null),
      ),
    ({ key, from, to }) => range(key, from, to),
  ],
  whole: (key) => [range(key, 0, -1), read(['ZCARD', key], (keys) => sizeOf(keys.read(key, 'zset')))],
};

function range(key: string, from: number, to: number): Step {
  return read(['ZRANGE', key, from, to, 'WITHSCORES'], (keys) =>
    withScores(keys, key, between(ranked(keys, key), from, to)),
  );
}

function ranked(keys: Keys, key: string): string[] {
  const scores = keys.read(key, 'zset');
  return Object.keys(scores).sort((a, b) => scores[a] - scores[b] || (a < b ? -1 : 1));
}

function scoredIn(keys: Keys, key: string, least: number, end: number): string[] {
  const scores = keys.read(key, 'zset');
  return ranked(keys, key).filter((name) => scores[name] >= least && scores[name] < end);
}

function withScores(keys: Keys, key: string, names: readonly string[]): string[] {
  return names.flatMap((name) => [name, String(keys.read(key, 'zset')[name])]);
}

function pop(keys: Keys, key: string, end: (typeof ENDS)[number], count: number): string[] {
  const names = (end === 'MIN' ? ranked(keys, key) : ranked(keys, key).reverse()).slice(0, count);
  const answer = withScores(keys, key, names);
  removeFrom(keys.read(key, 'zset'), names);
  return answer;
}
