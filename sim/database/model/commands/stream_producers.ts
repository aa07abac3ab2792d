/** The idempotency ids of a stream: XCFGSET, XIDMPRECORD, and what XADD remembers. */
import { type Command, type Slots, write } from '../command.ts';
import type { Arguments } from '../syntax.ts';
import {
  edit,
  existingStream,
  type Id,
  type Idempotency,
  idOf,
  refuse,
  SEQUENCES,
  type Stream,
} from './stream_content.ts';

type Message = Idempotency['messages'][number];

export const UNUSED: Idempotency = { seconds: 100, idsMax: 100, messages: [] };

/** Each new id removes so many expired ones. Those stay gone if the wall clock steps back, while the others count again. */
const SWEPT_IDS = 4;

export const PRODUCER_SLOTS: Slots = {
  producer: ({ random }) => random.pick(['p', 'p', 'pp', '\xff']),
  idempotencyId: ({ random }) => random.pick(['a', 'ab', 'b', 'c']),
  // Nothing else uses it, since the model does not know how its derived ids would sort among others.
  deriver: () => 'auto',
  keptSeconds: ({ random }) => random.pick(['1', '2', '100']),
  keptIds: ({ random }) => random.pick(['1', '2', '100']),
};

export const PRODUCER_COMMANDS: readonly Command[] = [
  write('XCFGSET key (IDMP-DURATION keptSeconds [IDMP-MAXSIZE keptIds]|IDMP-MAXSIZE keptIds)', (args, db) => {
    const before = existingStream(db, args.one('key')).idempotency ?? UNUSED;
    const seconds = args.number('keptSeconds', before.seconds);
    const idsMax = args.number('keptIds', before.idsMax);
    return edit(db, args.one('key'), (stream) => {
      if (seconds !== before.seconds || idsMax !== before.idsMax)
        stream.idempotency = { seconds, idsMax, messages: [] };
      return 'OK';
    });
  }),
  write('XIDMPRECORD key producer idempotencyId id', (args, db) => {
    const [key, id] = [args.one('key'), idOf(args.one('id'))];
    const content = { ...existingStream(db, key) };
    const known = knownId(content, args, db.toWallMs(key));
    if (known !== undefined && known !== id) refuse('IID already exists');
    if (known !== undefined || !isLive(content, id, db.toWallMs(key))) return 'OK';
    remember(content, args, id, db.toWallMs(key));
    // It is a write even if the id is its producer's oldest, and is dropped at once.
    db.put(key, { type: 'stream', content });
    return 'OK';
  }),
];

/** The entry that the command's message has added before. */
export function knownId(stream: Stream, args: Arguments, nowMs: number): Id | undefined {
  const { producer, name } = messageOf(args);
  return liveMessages(stream, nowMs).find((one) => one.producer === producer && one.name === name)?.id;
}

export function remember(stream: Stream, args: Arguments, id: Id, nowMs: number): void {
  const { producer, name } = messageOf(args);
  const { seconds, idsMax, messages } = stream.idempotency ?? UNUSED;
  const own = [
    ...messages.filter((one) => one.producer === producer && one.name !== name),
    { producer, name, id },
  ];
  const others = messages.filter((one) => one.producer !== producer);
  const all = [...others, ...own.sort(byAge).slice(-idsMax)].sort(byAge);
  const kept = all.filter((one, at) => at >= SWEPT_IDS || isLive(stream, one.id, nowMs));
  stream.idempotency = { seconds, idsMax, messages: kept };
}

function byAge(one: Message, other: Message): number {
  return (
    Number(one.id - other.id) ||
    one.producer.length - other.producer.length ||
    (one.producer + one.name < other.producer + other.name ? -1 : 1)
  );
}

/** The fields of XINFO STREAM. */
export function idempotencyOf(stream: Stream, nowMs: number): Record<string, number> {
  const [{ seconds, idsMax }, live] = [stream.idempotency ?? UNUSED, liveMessages(stream, nowMs)];
  return {
    'idmp-duration': seconds,
    'idmp-maxsize': idsMax,
    'pids-tracked': new Set(live.map(({ producer }) => producer)).size,
    'iids-tracked': live.length,
  };
}

function liveMessages(stream: Stream, nowMs: number): Idempotency['messages'] {
  return (stream.idempotency ?? UNUSED).messages.filter(({ id }) => isLive(stream, id, nowMs));
}

function isLive({ idempotency = UNUSED }: Stream, id: Id, nowMs: number): boolean {
  return Number(id / SEQUENCES) + 1000 * idempotency.seconds >= nowMs;
}

function messageOf(args: Arguments): { producer: string; name: string } {
  if (!args.has('IDMPAUTO')) return { producer: args.one('producer'), name: args.one('idempotencyId') };
  const words = args.all('word');
  const pairs = words.flatMap((word, at) => (at % 2 === 0 ? [JSON.stringify([word, words[at + 1]])] : []));
  return { producer: args.one('deriver'), name: pairs.sort().join() };
}
