/** The model of the commands that take a key of any kind. */
import type { Command } from './arguments.ts';
import { Failure, read, type Step, write } from './model.ts';

export const KEYSPACE: readonly Command[] = [
  ({ key, other, pick }) => {
    const names = [...new Set(pick([[other], [other], [key, other]]))];
    return write(['DEL', ...names], (keys) => {
      const found = names.filter((name) => keys.stored(name) !== null);
      for (const name of found) keys.store(name, null);
      return found.length;
    });
  },
  ({ key, other }) =>
    write(['RENAME', other, key], (keys) => {
      const stored = keys.stored(other);
      if (stored === null) throw new Failure('no such key');
      keys.store(other, null);
      keys.store(key, stored);
      return 'OK';
    }),
  ({ key, other }) =>
    write(['COPY', key, other, 'REPLACE'], (keys) => {
      if (key === other) throw new Failure('objects are the same');
      const stored = keys.stored(key);
      if (stored !== null) keys.store(other, structuredClone(stored));
      return Number(stored !== null);
    }),
  ({ key, waitMs }) =>
    write(['PEXPIRE', key, waitMs], (keys) => {
      const stored = keys.stored(key);
      if (stored !== null) stored.expires = true;
      return Number(stored !== null);
    }),
  ({ key, pick }) =>
    pick([
      write(['PERSIST', key], (keys) => {
        const stored = keys.stored(key);
        if (stored?.expires !== true) return 0;
        stored.expires = false;
        return 1;
      }),
      typeOf(key),
      timeToLive(key),
    ]),
];

/** Overwrites a key with a string of one byte, which soon expires. */
export const OVERWRITE: Command = ({ other }) =>
  write(['SET', other, 'A', 'PX', 30], (keys) => {
    keys.store(other, { kind: 'bits', value: [0, 1, 0, 0, 0, 0, 0, 1], expires: true });
    return 'OK';
  });

export function typeOf(key: string): Step {
  return read(['TYPE', key], (keys) => {
    const kind = keys.stored(key)?.kind ?? 'none';
    return kind === 'bits' || kind === 'sketch' ? 'string' : kind;
  });
}

export function timeToLive(key: string): Step {
  return read(['PTTL', key], (keys, seen) => {
    const stored = keys.stored(key);
    if (stored === null) return -2;
    return stored.expires ? Math.max(0, Number(seen)) : -1;
  });
}

/** The answer counts subscribers, which the model does not know. */
export function publish(verb: string, channel: string, message: string): Step {
  return write([verb, channel, message], (_keys, seen) => (typeof seen === 'number' ? seen : 0));
}
