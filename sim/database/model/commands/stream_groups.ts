/** The writes of consumer groups: XGROUP, delivering, acknowledging and claiming. */
import { type Command, type Run, write } from '../command.ts';
import type { Expected } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import {
  COUNTER_MAX,
  edit,
  entryOf,
  existingStream,
  firstIdOf,
  type Group,
  type Id,
  idOf,
  idsOf,
  idText,
  increased,
  isInRange,
  readEach,
  refuse,
  type Stream,
  sorted,
  streamsSyntax,
} from './stream_content.ts';
import { addedThrough, groupOf, idleMs, isCounterValid } from './stream_info.ts';

/** A consumer at work in a copy of its stream. */
interface Visit {
  readonly stream: Stream;
  readonly group: Group;
  readonly consumer: string;
  readonly nowMs: number;
  /** Only for a claim. */
  readonly wallOffsetMs?: number;
}

const NO_KEY = 'requires the key to exist';
const NEVER = -1;
const SEEN_STEP_MS = 1000;
const AUTO_COUNT = 100;
const ATTEMPTS_PER_CLAIM = 10;
const READ_GROUP = 'XREADGROUP GROUP group consumer [COUNT limit]';

const readGroup: Run = (args, db) =>
  readEach(args, (key, word, count) =>
    edit(db, key, (stream) => {
      const visit = visitOf(stream, args, db.nowMs(key));
      notePoll(visit);
      return word === '>' ? deliverNew(visit, args, count) : deliverAgain(visit, idOf(word), count);
    }),
  );

export const GROUP_COMMANDS: readonly Command[] = [
  // Two rows, because most other commands need a group.
  xgroup('CREATE key group position MKSTREAM [ENTRIESREAD counterOrNone]', createGroup),
  xgroup('CREATE key group position [ENTRIESREAD counterOrNone]', createGroup),
  xgroup('SETID key group (position|position|position:edge) [ENTRIESREAD counterOrNone]', (stream, args) => {
    Object.assign(groupOf(stream, args), positionOf(stream, args));
    return 'OK';
  }),
  {
    ...xgroup('DESTROY key group', ({ groups }, args) => Number(groups.delete(args.one('group')))),
    traits: ['rare'],
  },
  xgroup('CREATECONSUMER key group consumer', (stream, args, nowMs) => {
    const { group, consumer } = visitOf(stream, args, nowMs);
    if (group.consumers.has(consumer)) return 0;
    group.consumers.set(consumer, { seenAtMs: nowMs, activeAtMs: NEVER });
    return 1;
  }),
  xgroup('SETCONSUMER key group consumer idle:ms inactive:msOrNone', (stream, args, nowMs) => {
    const { group, consumer } = visitOf(stream, args, nowMs);
    const isNew = !group.consumers.has(consumer);
    const ago = (name: string): number =>
      args.number(name) === NEVER ? NEVER : Math.max(0, nowMs - args.number(name));
    group.consumers.set(consumer, { seenAtMs: ago('idle'), activeAtMs: ago('inactive') });
    return Number(isNew);
  }),
  xgroup('DELCONSUMER key group consumer', (stream, args, nowMs) => {
    const { group, consumer } = visitOf(stream, args, nowMs);
    group.consumers.delete(consumer);
    return [...group.pending].filter(([id, one]) => one.consumer === consumer && group.pending.delete(id))
      .length;
  }),
  write(`${READ_GROUP} [NOACK] ${streamsSyntax('groupId')}`, readGroup),
  write(`${READ_GROUP} BLOCK blockMs [NOACK] ${streamsSyntax('groupId')}`, readGroup, 'blocks'),
  write('XACK key group pendingId...', (args, db) =>
    edit(db, args.one('key'), ({ groups }) => {
      const pending = groups.get(args.one('group'))?.pending;
      return args.all('pendingId').filter((word) => pending?.delete(idOf(word))).length;
    }),
  ),
  write('XNACK key group (SILENT|FAIL|FATAL) IDS #(pendingId...) [RETRYCOUNT counter] [FORCE]', (args, db) =>
    edit(db, args.one('key'), (stream) => {
      const { pending } = groupOf(stream, args);
      const ids = args.all('pendingId').map((word) => idOf(word));
      const released = ids.filter((id) => pending.has(id) || (args.has('FORCE') && stream.entries.has(id)));
      for (const id of released) {
        const before = pending.get(id)?.deliveries ?? 0;
        const counted = args.has('FATAL') ? COUNTER_MAX : Math.max(0, before - Number(args.has('SILENT')));
        pending.set(id, { consumer: null, deliveredAtMs: 0, deliveries: args.number('counter', counted) });
      }
      return released.length;
    }),
  ),
  claiming(
    'XCLAIM key group consumer minIdle:ms pendingId... [IDLE idle:msOrNone|TIME timeMs] [RETRYCOUNT counterOrNone] [FORCE] [JUSTID] [LASTID id]',
    (visit, args) => {
      const lastId = idOf(args.optional('id') ?? '0');
      if (lastId > visit.group.lastId) visit.group.lastId = lastId;
      return args.all('pendingId').flatMap((word) => claim(visit, args, idOf(word)));
    },
  ),
  claiming('XAUTOCLAIM key group consumer minIdle:ms start [COUNT count] [JUSTID]', (visit, args) => {
    const count = args.number('count', AUTO_COUNT);
    const ids = sorted(visit.group.pending).flatMap(([id]) => (isInRange(id, args) ? [id] : []));
    const claimed: Expected[] = [];
    const deleted: string[] = [];
    let at = 0;
    for (; at < Math.min(ids.length, ATTEMPTS_PER_CLAIM * count); at++) {
      if (claimed.length + deleted.length === count) break;
      if (!visit.stream.entries.has(ids[at])) deleted.push(idText(ids[at]));
      claimed.push(...claim(visit, args, ids[at]));
    }
    return [idText(ids.at(at) ?? 0n), claimed, deleted];
  }),
];

function xgroup(syntax: string, task: (stream: Stream, args: Arguments, nowMs: number) => Expected): Command {
  return write(`XGROUP ${syntax}`, (args, db) => {
    const key = args.one('key');
    if (!args.has('MKSTREAM')) existingStream(db, key, NO_KEY);
    return edit(db, key, (stream) => task(stream, args, db.nowMs(key)));
  });
}

function claiming(syntax: string, task: (visit: Visit, args: Arguments) => Expected): Command {
  return write(syntax, (args, db) =>
    edit(db, args.one('key'), (stream) => {
      const visit = visitOf(stream, args, db.nowMs(args.one('key')));
      notePoll(visit);
      return task({ ...visit, wallOffsetMs: db.wallOffsetMs(args.one('key')) }, args);
    }),
  );
}

function visitOf(stream: Stream, args: Arguments, nowMs: number): Visit {
  return { stream, group: groupOf(stream, args), consumer: args.one('consumer'), nowMs };
}

function createGroup(stream: Stream, args: Arguments): Expected {
  if (stream.groups.has(args.one('group'))) refuse('BUSYGROUP');
  stream.groups.set(args.one('group'), {
    consumers: new Map(),
    pending: new Map(),
    ...positionOf(stream, args),
  });
  return 'OK';
}

function positionOf(stream: Stream, args: Arguments): Pick<Group, 'lastId' | 'entriesRead'> {
  const [word, entriesRead] = [args.one('position'), args.number('counterOrNone', -1)];
  return {
    lastId: word === '$' ? stream.lastId : idOf(word),
    entriesRead: entriesRead < 0 ? null : Math.min(entriesRead, stream.entriesAdded),
  };
}

/** A consumer that gets nothing new is noted as seen at most once a second. */
function notePoll(visit: Visit): void {
  const known = visit.group.consumers.get(visit.consumer);
  if (known === undefined || visit.nowMs - known.seenAtMs >= SEEN_STEP_MS) noteSeen(visit);
}

function noteSeen({ group, consumer, nowMs }: Visit): void {
  const activeAtMs = group.consumers.get(consumer)?.activeAtMs ?? NEVER;
  group.consumers.set(consumer, { seenAtMs: nowMs, activeAtMs });
}

function assign({ group, consumer, nowMs }: Visit, id: Id, deliveredAtMs: number, deliveries: number): void {
  group.consumers.set(consumer, { seenAtMs: nowMs, activeAtMs: nowMs });
  group.pending.set(id, { consumer, deliveredAtMs, deliveries });
}

function deliverNew(visit: Visit, args: Arguments, count: number): Expected[] | null {
  const { stream, group, nowMs } = visit;
  const ids = idsOf(stream, group.lastId).slice(0, count);
  for (const id of ids) {
    const mayCount = group.lastId >= firstIdOf(stream) && isCounterValid(stream, group);
    group.entriesRead = mayCount ? increased(group.entriesRead) : addedThrough(stream, id);
    group.lastId = id;
    if (args.has('NOACK')) noteSeen(visit);
    else assign(visit, id, nowMs, 1);
  }
  return ids.length === 0 ? null : ids.map((id) => entryOf(stream, id));
}

function deliverAgain({ stream, group, consumer, nowMs }: Visit, after: Id, count: number): Expected[] {
  const own = sorted(group.pending).filter(([id, pending]) => id > after && pending.consumer === consumer);
  return own.slice(0, count).map(([id, { deliveries }]) => {
    if (stream.entries.has(id))
      group.pending.set(id, { consumer, deliveredAtMs: nowMs, deliveries: increased(deliveries) });
    return entryOf(stream, id);
  });
}

/** Returns the item for the answer, if the entry is claimed. A deleted entry is no longer pending afterwards. */
function claim(visit: Visit, args: Arguments, id: Id): Expected[] {
  const { stream, group, nowMs } = visit;
  const pending = group.pending.get(id);
  if (!stream.entries.has(id)) {
    group.pending.delete(id);
    return [];
  }
  if (pending ? idleMs(pending.deliveredAtMs, nowMs) < args.number('minIdle') : !args.has('FORCE')) return [];
  const givenMs = args.number('timeMs', -1);
  const wantedMs =
    givenMs < 0 ? nowMs - args.number('idle', 0) : Math.max(0, givenMs + (visit.wallOffsetMs ?? 0));
  const [before, retries] = [pending?.deliveries ?? 1, args.number('counterOrNone', -1)];
  const deliveries = retries >= 0 ? retries : args.has('JUSTID') ? before : increased(before);
  assign(visit, id, wantedMs < 0 || wantedMs > nowMs ? nowMs : wantedMs, deliveries);
  return [args.has('JUSTID') ? idText(id) : entryOf(stream, id)];
}
