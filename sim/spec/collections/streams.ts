/**
 * The model of streams and their groups. An id is the number `1000 * milliseconds + sequence`. Clients choose its first part,
 * so the model knows the id of an entry whose answer was lost.
 */
import type { Answer } from '../answer.ts';
import type { Arguments, Commands } from './arguments.ts';
import { Failure, type Group, type Keys, read, removeFrom, type Step, type Stream, write } from './model.ts';

const SEQUENCES = 1000;
/** This many commands in a row use the same first part. */
const SERIALS_PER_MS = 8;
const GROUPS = ['g', 'g', 'g', 'g', 'g', 'h'];
const CONSUMERS = ['ann', 'bob'];

export const STREAMS: Commands = {
  adding: [
    add,
    add,
    ({ key, pick }) => {
      const [name, start] = [pick(GROUPS), pick(['0', '0', '$'])];
      return write(['XGROUP', 'CREATE', key, name, start, 'MKSTREAM'], (keys) => {
        const stream = keys.open(key, 'stream');
        if (name in stream.groups) throw new Failure('BUSYGROUP');
        stream.groups[name] = { lastId: start === '$' ? stream.lastId : 0, pending: {} };
        return 'OK';
      });
    },
  ],
  others: [
    (drawn) => readGroup(drawn, []),
    (drawn) => readGroup(drawn, []),
    (drawn) => ({ ...readGroup(drawn, ['BLOCK', drawn.waitMs]), isBlocking: true }),
    ({ key, pick }) => {
      const [name, consumer] = [pick(GROUPS), pick(CONSUMERS)];
      return write(['XREADGROUP', 'GROUP', name, consumer, 'STREAMS', key, 0], (keys) => {
        const group = groupOf(keys, key, name);
        const ids = pendingIds(group).filter((id) => group.pending[id] === consumer);
        return [[key, ids.map((id) => entryAnswer(keys.read(key, 'stream'), id))]];
      });
    },
    acknowledge,
    acknowledge,
    ({ key, pick }) => {
      const [name, consumer] = [pick(GROUPS), pick(CONSUMERS)];
      return write(['XAUTOCLAIM', key, name, consumer, 0, 0, 'COUNT', 1000, 'JUSTID'], (keys) => {
        const [group, live] = [groupOf(keys, key, name), idsOf(keys.read(key, 'stream'))];
        const deleted = pendingIds(group).filter((id) => !live.includes(id));
        removeFrom(group.pending, deleted);
        for (const id of pendingIds(group)) group.pending[id] = consumer;
        return ['0-0', pendingIds(group).map(textOf), deleted.map(textOf)];
      });
    },
    (drawn) => {
      const [{ key }, ids] = [drawn, recentIds(drawn).slice(0, 2)];
      return write(['XDEL', key, ...ids.map(textOf)], (keys) => {
        const stream = keys.read(key, 'stream');
        const before = stream.entries.length;
        stream.entries = stream.entries.filter(([id]) => !ids.includes(id));
        return before - stream.entries.length;
      });
    },
    ({ key, count }) =>
      write(['XTRIM', key, 'MAXLEN', 2 * count], (keys) => trim(keys.read(key, 'stream'), 2 * count)),
    (drawn) => readAfter(drawn, []),
    (drawn) => ({ ...readAfter(drawn, ['BLOCK', drawn.waitMs]), isBlocking: true }),
    ({ key, pick }) => pending(key, pick(GROUPS)),
    ({ key }) => range(key),
  ],
  whole: (key) => [range(key), pending(key, 'g'), pending(key, 'h')],
};

function add({ key, serial, values: [value], pick }: Arguments): Step {
  const [ms, lengthMax] = [msOf(serial), pick([6, 1000, 1000, 1000])];
  return write(['XADD', key, 'MAXLEN', lengthMax, `${ms}-*`, 'f', value], (keys) => {
    const stream = keys.open(key, 'stream');
    if (stream.lastId >= (ms + 1) * SEQUENCES) throw new Failure('equal or smaller');
    stream.lastId = Math.max(stream.lastId + 1, ms * SEQUENCES);
    stream.entries.push([stream.lastId, value]);
    trim(stream, lengthMax);
    return textOf(stream.lastId);
  });
}

function readGroup({ key, count, pick }: Arguments, options: readonly (string | number)[]): Step {
  const [name, consumer] = [pick(GROUPS), pick(CONSUMERS)];
  return write(
    ['XREADGROUP', 'GROUP', name, consumer, 'COUNT', count, ...options, 'STREAMS', key, '>'],
    (keys) => {
      const [stream, group] = [keys.read(key, 'stream'), groupOf(keys, key, name)];
      const ids = idsOf(stream, group.lastId).slice(0, count);
      for (const id of ids) group.pending[id] = consumer;
      group.lastId = ids.at(-1) ?? group.lastId;
      return ids.length === 0 ? null : [[key, ids.map((id) => entryAnswer(stream, id))]];
    },
  );
}

/** Names an id in each of several recent milliseconds, since the client does not know which are pending. */
function acknowledge({ key, serial, pick }: Arguments): Step {
  const [name, sequence] = [pick(GROUPS), pick([0, 0, 1])];
  const ids = [0, 1, 2, 3, 4, 5].map((back) => Math.max(1, msOf(serial) - back) * SEQUENCES + sequence);
  return write(['XACK', key, name, ...ids.map(textOf)], (keys) =>
    removeFrom(keys.read(key, 'stream').groups[name]?.pending ?? {}, ids),
  );
}

function readAfter(drawn: Arguments, options: readonly (string | number)[]): Step {
  const [names, [after]] = [[...new Set([drawn.key, drawn.other])], recentIds(drawn)];
  return read(['XREAD', ...options, 'STREAMS', ...names, ...names.map(() => textOf(after))], (keys) => {
    const found = names.flatMap((key): Answer[] => {
      const stream = keys.read(key, 'stream');
      const entries = idsOf(stream, after).map((id) => entryAnswer(stream, id));
      return entries.length === 0 ? [] : [[key, entries]];
    });
    return found.length === 0 ? null : found;
  });
}

function range(key: string): Step {
  return read(['XRANGE', key, '-', '+'], (keys) => {
    const stream = keys.read(key, 'stream');
    return idsOf(stream).map((id) => entryAnswer(stream, id));
  });
}

function pending(key: string, name: string): Step {
  return read(['XPENDING', key, name], (keys) => {
    const group = groupOf(keys, key, name);
    const ids = pendingIds(group);
    if (ids.length === 0) return [0, null, null, null];
    const counts = CONSUMERS.map((one) => [
      one,
      String(ids.filter((id) => group.pending[id] === one).length),
    ]);
    return [
      ids.length,
      textOf(ids[0]),
      textOf(ids[ids.length - 1]),
      counts.filter(([, count]) => count !== '0'),
    ];
  });
}

function groupOf(keys: Keys, key: string, name: string): Group {
  // A blocked reader may get either error if its stream was deleted or replaced by another type.
  if ((keys.stored(key)?.kind ?? 'stream') !== 'stream') throw new Failure('WRONGTYPE|no longer exists');
  const group = keys.read(key, 'stream').groups[name];
  if (group === undefined) throw new Failure('NOGROUP|no longer exists');
  return group;
}

function trim({ entries }: Stream, lengthMax: number): number {
  return entries.splice(0, entries.length - lengthMax).length;
}

function idsOf({ entries }: Stream, after = 0): number[] {
  return entries.map(([id]) => id).filter((id) => id > after);
}

/** Keys that are integers are listed in ascending order. */
function pendingIds(group: Group): number[] {
  return Object.keys(group.pending).map(Number);
}

function entryAnswer({ entries }: Stream, id: number): Answer {
  const entry = entries.find(([one]) => one === id);
  return [textOf(id), entry === undefined ? null : ['f', entry[1]]];
}

function recentIds({ serial, numbers }: Arguments): number[] {
  return numbers.map(
    (number) => Math.max(1, msOf(serial) - (number >> 2)) * SEQUENCES + (number % 4 === 3 ? 1 : 0),
  );
}

function msOf(serial: number): number {
  return 1 + Math.floor(serial / SERIALS_PER_MS);
}

function textOf(id: number): string {
  return `${Math.floor(id / SEQUENCES)}-${id % SEQUENCES}`;
}
