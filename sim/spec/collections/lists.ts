/** The model of lists. Elements are unique, so one that is lost or popped twice contradicts it. */
import type { Answer } from '../answer.ts';
import type { Commands } from './arguments.ts';
import { between, Failure, type Keys, read, write } from './model.ts';

const SIDES = ['LEFT', 'RIGHT'] as const;
type Side = (typeof SIDES)[number];

export const LISTS: Commands = {
  adding: [
    ({ key, values, pick }) => {
      const side = pick(SIDES);
      return write([`${side[0]}PUSH`, key, ...values], (keys) => push(keys.open(key, 'list'), side, values));
    },
  ],
  others: [
    ({ key, pick }) => {
      const side = pick(SIDES);
      return write([`${side[0]}POP`, key], (keys) => pop(keys, [key], side, 1)?.[1][0] ?? null);
    },
    ({ key, count, pick }) => {
      const side = pick(SIDES);
      return write([`${side[0]}POP`, key, count], (keys) => pop(keys, [key], side, count)?.[1] ?? null);
    },
    ({ key, other, count, pick }) => {
      const side = pick(SIDES);
      return write(['LMPOP', 2, key, other, side, 'COUNT', count], (keys) =>
        pop(keys, [key, other], side, count),
      );
    },
    ({ key, other, pick }) => {
      const [from, to] = [pick(SIDES), pick(SIDES)];
      return write(['LMOVE', key, other, from, to], (keys) => move(keys, key, other, from, to));
    },
    ({ key, other, waitMs, pick }) => {
      const [side, names] = [pick(SIDES), pick([[other], [other, key]])];
      return write(
        [`B${side[0]}POP`, ...names, waitMs / 1000],
        (keys) => pop(keys, names, side, 1)?.flat() ?? null,
        {
          isBlocking: true,
        },
      );
    },
    ({ key, other, count, waitMs }) =>
      write(
        ['BLMPOP', waitMs / 1000, 2, other, key, 'LEFT', 'COUNT', 4 * count],
        (keys) => pop(keys, [other, key], 'LEFT', 4 * count),
        { isBlocking: true },
      ),
    ({ key, other, waitMs, pick }) => {
      const [from, to] = [pick(SIDES), pick(SIDES)];
      return write(
        ['BLMOVE', other, key, from, to, waitMs / 1000],
        (keys) => move(keys, other, key, from, to),
        {
          isBlocking: true,
        },
      );
    },
    ({ key, from, to }) =>
      write(['LTRIM', key, from, to], (keys) => {
        const list = keys.read(key, 'list');
        list.splice(0, list.length, ...between(list, from, to));
        return 'OK';
      }),
    ({ key, from, values: [value] }) =>
      write(['LSET', key, from, value], (keys) => {
        const list = keys.read(key, 'list');
        if (list.at(from) === undefined)
          throw new Failure(list.length === 0 ? 'no such key' : 'out of range');
        list.splice(from, 1, value);
        return 'OK';
      }),
    ({ key, earlier, values: [value] }) =>
      write(['LINSERT', key, 'BEFORE', earlier, value], (keys) => {
        const list = keys.read(key, 'list');
        if (!list.includes(earlier)) return list.length === 0 ? 0 : -1;
        list.splice(list.indexOf(earlier), 0, value);
        return list.length;
      }),
    ({ key, earlier }) =>
      write(['LREM', key, 1, earlier], (keys) => {
        const list = keys.read(key, 'list');
        return list.includes(earlier) ? list.splice(list.indexOf(earlier), 1).length : 0;
      }),
    ({ key }) => read(['LLEN', key], (keys) => keys.read(key, 'list').length),
    ({ key, to }) => read(['LINDEX', key, to], (keys) => keys.read(key, 'list').at(to) ?? null),
    ({ key, from, to }) =>
      read(['LRANGE', key, from, to], (keys) => between(keys.read(key, 'list'), from, to)),
  ],
  whole: (key) => [read(['LRANGE', key, 0, -1], (keys) => keys.read(key, 'list'))],
};

function push(list: string[], side: Side, values: readonly string[]): number {
  return side === 'LEFT' ? list.unshift(...values.toReversed()) : list.push(...values);
}

/** Pops from the first list that exists. */
function pop(keys: Keys, names: readonly string[], side: Side, count: number): [string, string[]] | null {
  const key = names.find((name) => keys.read(name, 'list').length > 0);
  if (key === undefined) return null;
  const list = keys.read(key, 'list');
  return [key, side === 'LEFT' ? list.splice(0, count) : list.splice(-count).reverse()];
}

function move(keys: Keys, source: string, destination: string, from: Side, to: Side): Answer {
  const popped = pop(keys, [source], from, 1);
  if (popped === null) return null;
  push(keys.open(destination, 'list'), to, popped[1]);
  return popped[1][0];
}
