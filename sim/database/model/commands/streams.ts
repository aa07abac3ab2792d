/** Streams: the words that are drawn for them, and the commands for their entries. `stream_groups.ts` has those for groups. */
import { type Draws, type Family, type Run, read, type Slots, write } from '../command.ts';
import type { Database } from '../database.ts';
import { UNPARSABLE } from '../reply.ts';
import type { Arguments, Words } from '../syntax.ts';
import {
  COUNTER_MAX,
  EMPTY,
  edit,
  entryOf,
  existingStream,
  ID_MAX,
  type Id,
  idOf,
  idsOf,
  idText,
  increased,
  isInRange,
  readEach,
  refuse,
  SEQUENCES,
  type Stream,
  streamAt,
  streamsSyntax,
} from './stream_content.ts';
import { GROUP_COMMANDS } from './stream_groups.ts';
import { INFO_COMMANDS } from './stream_info.ts';
import { knownId, PRODUCER_COMMANDS, PRODUCER_SLOTS, remember } from './stream_producers.ts';

const NODE_ENTRIES = 100;
const NODE_BYTES = 4096;
const ENTRY_OVERHEAD_BYTES = 8;
const TRIM_LIMIT = 10_000;
const POLICIES = 'KEEPREF|DELREF|ACKED';

const SLOTS: Slots = {
  ...PRODUCER_SLOTS,
  id: drawId,
  pendingId: (draws) => {
    const ids = [...streamOf(draws).groups.values()].flatMap(({ pending }) => [...pending.keys()]);
    return ids.length > 0 && draws.random.chance(750) ? idText(draws.random.pick(ids)) : drawId(draws);
  },
  newId: (draws) => {
    const { random } = draws;
    if (random.chance(500)) return random.chance(4) ? idText(ID_MAX) : '*';
    const { lastId } = streamOf(draws);
    const step = random.pick([0n, 1n, 1n, 3n, SEQUENCES, 3n * SEQUENCES, -SEQUENCES]);
    const id = clamp((random.chance(50) ? lastId | (SEQUENCES - 1n) : lastId) + step);
    return random.chance(400) ? `${id / SEQUENCES}-*` : idText(id);
  },
  generatedId: () => '*',
  /** The parser refuses XSETID if `lowId` is above `highId`. */
  highId: (draws) => idText(streamOf(draws).lastId | draws.random.pick([0n, 3n, SEQUENCES])),
  lowId: (draws) => {
    const id = idOf(drawId(draws));
    return id <= streamOf(draws).lastId ? idText(id) : '0';
  },
  oldId: (draws) => idText(idsOf(streamOf(draws)).at(-draws.random.between(1, 2 * draws.membersMax)) ?? 0n),
  start: (draws) => drawBound(draws, '-', '+'),
  end: (draws) => drawBound(draws, '+', '-'),
  position: (draws) => draws.random.pick(['0', '0', '$', drawId(draws)]),
  edge: ({ random }) => random.pick(['-', '-', '+']),
  readId: (draws) => draws.random.pick(['0', '$', '+', drawId(draws), drawId(draws)]),
  awaitedId: (draws) => (draws.random.chance(600) ? idText(streamOf(draws).lastId) : drawId(draws)),
  groupId: (draws) => draws.random.pick(['>', '>', '>', '>', '0', drawId(draws)]),
  group: ({ random }) => (random.chance(800) ? 'g' : random.pick(['f', 'gg'])),
  consumer: ({ random }) => random.pick(['ann', 'ann', 'bob', 'bob', 'an', '']),
  field: ({ random }) => random.pick(['f', 'g', '']),
  length: ({ random, membersMax }) => `${random.between(0, random.pick([2, membersMax, membersMax]))}`,
  capacity: ({ random, membersMax }) => `${random.chance(30) ? 0 : membersMax + random.below(3)}`,
  limit: (draws) => (draws.random.chance(100) ? draws.random.pick(['0', '-1']) : draws.word('count')),
  trimLimit: ({ random }) => random.pick(['0', '1', '7', '120']),
  counter: (draws) => {
    const { random } = draws;
    const near = random.pick([0, streamOf(draws).entries.size, streamOf(draws).entriesAdded]);
    return `${random.chance(20) ? COUNTER_MAX : Math.min(COUNTER_MAX, Math.max(0, near + random.between(-2, 2)))}`;
  },
  counterOrNone: (draws) => (draws.random.chance(150) ? '-1' : draws.word('counter')),
  ms: ({ random }) => `${random.pick([0, 0, 0, 1, 10, 100, 999, 1000, 5000])}`,
  msOrNone: (draws) => (draws.random.chance(150) ? '-1' : draws.word('ms')),
  timeMs: ({ random, nowMs }) => `${random.chance(100) ? -1 : nowMs + random.between(-1000, 200)}`,
  blockMs: ({ random }) => random.pick(['10', '50', '300']),
};

const readStreams: Run = (args, db) =>
  readEach(args, (key, word, count) => {
    const stream = streamAt(db, key);
    const ids = word === '+' ? idsOf(stream).slice(-1) : word === '$' ? [] : idsOf(stream, idOf(word));
    return ids.length === 0 ? null : ids.slice(0, count).map((id) => entryOf(stream, id));
  });

const readRange: Run = (args, db) => {
  const stream = db.get(args.one('key'), 'stream');
  if (stream === undefined) return [];
  const count = args.number('limit', Infinity);
  const ids = idsOf(stream).filter((id) => isInRange(id, args));
  if (args.has('XREVRANGE')) ids.reverse();
  return count <= 0 ? null : ids.slice(0, count).map((id) => entryOf(stream, id));
};

export const STREAMS: Family = {
  name: 'stream',
  type: 'stream',
  slots: SLOTS,
  dump: ({ key }) => [['XINFO', 'STREAM', key, 'FULL', 'COUNT', '0']],
  commands: [
    // These two come first, since the next rows would take their options for an id.
    write(
      `XADD key (IDMP producer idempotencyId|IDMPAUTO deriver) [${trimming('capacity', 'oldId')}] newId:generatedId (word:field word:value)...`,
      add,
    ),
    write(`XADD key (${trimming('capacity', 'oldId')}) (${POLICIES}) newId (word:field word:value)...`, add),
    // Two rows, because most other commands need entries.
    write(`XADD key [NOMKSTREAM] [${trimming('capacity', 'oldId')}] newId (word:field word:value)...`, add),
    write('XADD key newId (word:field word:value)...', add),
    write(`XTRIM key (${trimming('length', 'id')})`, trimKey),
    write('XDEL key id [id...]', (args, db) =>
      edit(db, args.one('key'), (stream) => {
        const ids = args.all('id').map((word) => idOf(word));
        const deleted = ids.filter((id) => stream.entries.delete(id));
        for (const id of deleted) if (id > stream.maxDeletedId) stream.maxDeletedId = id;
        return deleted.length;
      }),
    ),
    write(
      'XSETID key (id [ENTRIESADDED counter]|id:highId [ENTRIESADDED counter] MAXDELETEDID lowId)',
      (args, db) => {
        if (idOf(args.one('id')) < idOf(args.optional('lowId') ?? '0')) throw UNPARSABLE;
        existingStream(db, args.one('key'));
        return edit(db, args.one('key'), (stream) => {
          stream.lastId = idOf(args.one('id'));
          stream.entriesAdded = args.number('counter', stream.entriesAdded);
          if (stream.lastId < stream.maxDeletedId) refuse('smaller than current max_deleted_entry_id');
          if (idsOf(stream, stream.lastId).length > 0) refuse('smaller than the target stream top item');
          if (stream.entriesAdded < stream.entries.size) refuse('smaller than the target stream length');
          stream.maxDeletedId = idOf(args.optional('lowId') ?? '0') || stream.maxDeletedId;
          return 'OK';
        });
      },
    ),
    read('XLEN key', (args, db) => streamAt(db, args.one('key')).entries.size),
    read('XRANGE key start end [COUNT limit]', readRange),
    read('XREVRANGE key end start [COUNT limit]', readRange),
    read(`XREAD [COUNT limit] ${streamsSyntax('readId')}`, readStreams),
    read(`XREAD [COUNT limit] BLOCK blockMs ${streamsSyntax('awaitedId')}`, readStreams, 'blocks'),
    write(`XTRIM key (${trimming('length', 'id')}) (${POLICIES})`, trimKey),
    write(`(XDELEX key|XACKDEL key group) [${POLICIES}] IDS #(pendingId...)`, deleteEach),
    ...PRODUCER_COMMANDS,
    ...GROUP_COMMANDS,
    ...INFO_COMMANDS,
  ],
};

function add(args: Arguments, db: Database): string | null {
  const key = args.one('key');
  if (args.has('NOMKSTREAM') && db.get(key, 'stream') === undefined) return null;
  const isOnce = args.has('IDMP') || args.has('IDMPAUTO');
  return edit(db, key, (stream) => {
    const known = isOnce ? knownId(stream, args, db.toWallMs(key)) : undefined;
    if (known !== undefined) return idText(known);
    stream.lastId = nextId(stream.lastId, args.one('newId'), db.toWallMs(key));
    if (isOnce) remember(stream, args, stream.lastId, db.toWallMs(key));
    stream.entries.set(stream.lastId, args.all('word'));
    stream.entriesAdded = increased(stream.entriesAdded);
    trim(stream, args, args.all('word'));
    return idText(stream.lastId);
  });
}

function trimKey(args: Arguments, db: Database): number {
  return edit(db, args.one('key'), (stream) =>
    trim(stream, args, stream.entries.values().next().value ?? []),
  );
}

function deleteEach(args: Arguments, db: Database): number[] {
  return edit(db, args.one('key'), (stream) =>
    args.all('pendingId').map((word) => {
      const id = idOf(word);
      if (args.has('XACKDEL') && !stream.groups.get(args.one('group'))?.pending.delete(id)) return -1;
      if (!release(stream, args, id)) return 2;
      if (!stream.entries.delete(id)) return args.has('XACKDEL') ? 1 : -1;
      if (id > stream.maxDeletedId) stream.maxDeletedId = id;
      return 1;
    }),
  );
}

/** Applies the command's policy to the groups' references. Returns whether the entry may go. */
function release({ groups }: Stream, args: Arguments, id: Id): boolean {
  if (args.has('DELREF')) for (const { pending } of groups.values()) pending.delete(id);
  return (
    !args.has('ACKED') ||
    [...groups.values()].every(({ lastId, pending }) => lastId >= id && !pending.has(id))
  );
}

function nextId(lastId: Id, word: string, nowMs: number): Id {
  if (lastId === ID_MAX) refuse('exhausted the last possible ID');
  const wanted = idOf(word === '*' ? `${nowMs}` : word.replace('-*', ''));
  if (wanted > lastId) return wanted;
  if (word === '*' || word === `${(lastId + 1n) / SEQUENCES}-*`) return lastId + 1n;
  return refuse('equal or smaller than the target stream top item');
}

function trimming(lengthSlot: string, idSlot: string): string {
  const [length, id] = [`length:${lengthSlot}`, `minId:${idSlot}`];
  return `(MAXLEN ~ ${length}|MINID ~ ${id}) [LIMIT trimLimit]|MAXLEN [=] ${length}|MINID [=] ${id}`;
}

/** @param typical `~` removes entries in multiples of how many of these fit into a node. */
function trim(stream: Stream, args: Arguments, typical: Words): number {
  const ids = idsOf(stream);
  const minId = idOf(args.optional('minId') ?? '0');
  if (args.has('DELREF') || args.has('ACKED')) {
    const limit = (args.has('~') && args.number('trimLimit', TRIM_LIMIT)) || Infinity;
    for (const id of ids.slice(0, limit)) {
      const isExcess = id < minId || stream.entries.size > args.number('length', Infinity);
      if (isExcess && release(stream, args, id)) stream.entries.delete(id);
    }
    return ids.length - stream.entries.size;
  }
  let count = ids.filter((id, at) => id < minId || ids.length - at > args.number('length', Infinity)).length;
  if (args.has('~')) {
    const bytes = typical.reduce((sum, { length }) => sum + length + (length < 128 ? 1 : 2), 0);
    const step = Math.min(NODE_ENTRIES, Math.floor(NODE_BYTES / (ENTRY_OVERHEAD_BYTES + bytes)) || 1);
    count = Math.min(count, args.number('trimLimit', TRIM_LIMIT) || Infinity);
    if (count < ids.length) count -= count % step;
  }
  for (const id of ids.slice(0, count)) stream.entries.delete(id);
  return count;
}

function streamOf({ stored }: Draws): Stream {
  return stored?.type === 'stream' ? stored.content : EMPTY;
}

/** At or beside an id that matters to the stream, and sometimes without its sequence number. */
function drawId(draws: Draws): string {
  const { random } = draws;
  const stream = streamOf(draws);
  const marks = [stream.lastId, stream.maxDeletedId];
  const near = random.pick(stream.entries.size > 0 && random.chance(800) ? idsOf(stream) : marks);
  const id = clamp(near + (random.chance(750) ? 0n : random.pick([1n, -1n, SEQUENCES])));
  return random.chance(100) ? `${id / SEQUENCES}` : idText(id);
}

function drawBound(draws: Draws, open: string, closed: string): string {
  const { random } = draws;
  if (random.chance(500)) return random.chance(950) ? open : closed;
  return `${random.pick(['', '', '('])}${drawId(draws)}`;
}

/** The parser refuses the lowest and the highest id in some places. */
function clamp(id: Id): Id {
  return id < 1n ? 1n : id >= ID_MAX ? ID_MAX - 1n : id;
}
