/** The model of the commands that take a key of any kind. */
import type { Arguments, Command } from './arguments.ts';
import { Failure, read, type Step, write } from './model.ts';

/** Outlasts a run, so that the last reads show whether the expiry was kept. */
const LONG_MS = 3_600_000;

export const KEYSPACE: readonly Command[] = [
  ({ key, other, pick }) => {
    const names = [...new Set(pick([[other], [other], [key, other]]))];
    return write(['DEL', ...names], (keys) => {
      const found = names.filter((name) => keys.stored(name) !== null);
      for (const name of found) keys.store(name, null);
      return found.length;
    });
  },
  ({ key, other }) => rename(other, key),
  ({ key, other }) => copy(key, other),
  ({ other, waitMs, pick }) => expire(other, pick([waitMs, LONG_MS])),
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

/** Shows whether an expiry follows its value. Drawn commands seldom come in this order. */
export function moveWithExpiry({ key, other, pick }: Arguments): Step[] {
  return [expire(key, LONG_MS), pick([rename, copy])(key, other), timeToLive(other)];
}

function rename(from: string, to: string): Step {
  return write(['RENAME', from, to], (keys) => {
    const stored = keys.stored(from);
    if (stored === null) throw new Failure('no such key');
    keys.store(from, null);
    keys.store(to, stored);
    return 'OK';
  });
}

function copy(from: string, to: string): Step {
  return write(['COPY', from, to, 'REPLACE'], (keys) => {
    if (from === to) throw new Failure('objects are the same');
    const stored = keys.stored(from);
    if (stored !== null) keys.store(to, structuredClone(stored));
    return Number(stored !== null);
  });
}

function expire(key: string, ms: number): Step {
  return write(['PEXPIRE', key, ms], (keys) => {
    const stored = keys.stored(key);
    if (stored !== null) stored.expires = true;
    return Number(stored !== null);
  });
}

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
  const isPossible = (seen: unknown) =>
    typeof seen === 'number' || String(seen).endsWith('member of the cluster');
  return write([verb, channel, message], (_keys, seen) => (isPossible(seen) ? (seen ?? 0) : 0));
}
