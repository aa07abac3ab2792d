/** The commands that change or describe a connection, or act on another. */

import { ANY_ERROR } from '../../../model/execute.ts';
import { bytesOf, type Expected, Refusal, type Reply } from '../../../model/reply.ts';
import type { Line } from '../../run/line.ts';
import { ANYWHERE, fieldsOf, type Talk, type Topic, talk, textLike, withFields } from '../talk.ts';

/** What a transaction may queue besides requests, and its answer. Null: it discards the transaction. */
const QUEUED: Readonly<Record<string, Expected>> = {
  PING: 'PONG',
  'ECHO e': 'e',
  UNWATCH: 'OK',
  'EXISTS nothing': 0,
  'SELECT 2': 'OK',
  'CLUSTER KEYSLOT foo': 12_182,
  'SCRIPT LOAD return': '63143b6f8007b98c53ca2149822777b3566f9241',
  'EVAL return(7) 0': 7,
  FLUSHALL: null,
  'HELLO 2': null,
  'SUBSCRIBE news': null,
  'READ LEASE GET nothing': null,
  [`EVALSHA ${'0'.repeat(40)} 0`]: null,
};

/** What ends a connection, since the bytes after it cannot be understood. */
const GARBAGE = [
  '*1\r\n$x\r\n',
  '*1\r\n:1\r\n',
  '*99999999\r\n',
  'POST / HTTP/1.1\r\nHost: a\r\n\r\n',
  '\xff\xfeP\0I\0N\0G\0\n\0',
];

export const CONNECTIONS: Topic = {
  name: 'connections',
  slots: { name: ['', 'one', '!~'], age: ['20', '1000'], queued: Object.keys(QUEUED), garbage: GARBAGE },
  rows: [
    talk('HELLO [2|3|3 SETNAME name]', hello, ANYWHERE),
    talk('HELLO 3', hello, ANYWHERE),
    talk(
      'PING [name]',
      (t) => t.expect(t.line.isListening ? ['pong', t.words[1] ?? ''] : (t.words[1] ?? 'PONG')),
      ANYWHERE,
    ),
    talk('RESET', reset),
    talk(
      'QUIT',
      (t) => {
        t.line.mayClose = true;
        t.expect('OK');
        t.expectClosed(t.line);
      },
      ANYWHERE,
    ),
    talk(
      'GARBAGE garbage',
      (t) => {
        t.line.mayClose = true;
        t.line.endpoint.write(bytesOf(t.words[1]));
        t.expectClosed(t.line);
      },
      ANYWHERE,
    ),
    talk('CONSISTENCY (LINEARIZABLE|LEASE|STALE MAXAGE age)', (t) => {
      t.expect('OK');
      t.line.level = t.args.has('LEASE') ? 'lease' : t.args.number('age', 0) || undefined;
      t.expect(textLike(new RegExp(`^${t.words.slice(1).join(' ')}`, 'i')), ['CONSISTENCY']);
    }),
    talk('ERRORS PLAIN', (t) => {
      t.expect('OK');
      t.line.hasCodes = false;
    }),
    talk('MULTI queued... (EXEC|DISCARD)', transact),
    talk(
      'MULTI MULTI EXEC',
      (t) =>
        t.line.order.watches.length === 0 &&
        t.compare(t.askAll([['MULTI'], ['MULTI'], ['PING'], ['EXEC']]), [
          'OK',
          new Refusal('nested'),
          'QUEUED',
          ['PONG'],
        ]),
    ),
    talk(
      'CLIENT SETNAME name',
      (t) => {
        t.expect('OK');
        t.line.name = t.words[2];
      },
      ANYWHERE,
    ),
    talk('CLIENT GETNAME', (t) => t.expect(t.line.name || null)),
    talk('CLIENT SETINFO (LIB-NAME|LIB-VER) name', (t) => {
      t.expect('OK');
      t.expect(withFields({ [t.words[2].toLowerCase()]: t.words[3] }), ['CLIENT', 'INFO']);
    }),
    talk('CLIENT (NO-EVICT|NO-TOUCH) (ON|OFF)', (t) => t.expect('OK')),
    talk('CLIENT INFO', (t) =>
      t.compare(t.ask(), withFields({ ...clientFieldsOf(t.line), cmd: 'client|info', idle: 0 })),
    ),
    talk('CLIENT LIST [TYPE (NORMAL|PUBSUB|MASTER)]', list),
    talk('CLIENT KILL [ID|ADDR] client', kill),
    talk('CLIENT UNBLOCK client [TIMEOUT|ERROR]', unblock),
  ],
};

function hello(t: Talk): void {
  const { line, args } = t;
  const { way } = line.entrance;
  const proto = Number(t.words[1] ?? line.protocol);
  // A push just after the reply would be read in the wrong protocol.
  if (proto !== line.protocol && line.subscriptions.length + line.caches.size > 0) return;
  t.expect(
    withFields({
      server: 'redis',
      proto,
      mode: way === 'cluster' || way === 'sentinel' ? way : 'standalone',
      role: 'master',
    }),
  );
  line.protocol = proto;
  line.name = args.optional('name') ?? line.name;
}

function reset(t: Talk): void {
  const { line } = t;
  for (const subscription of line.subscriptions) subscription.hasEnded = true;
  t.expect('RESET');
  line.order.watches.length = 0;
  Object.assign(line, {
    protocol: 2,
    name: '',
    user: 'default',
    database: 0,
    level: undefined,
    hasCodes: false,
    subscriptions: [],
    cache: null,
    monitor: null,
    followsMoved: line.entrance.way === 'cluster',
  });
}

function transact(t: Talk): void {
  const queued = t.args.all('queued');
  if (t.line.order.watches.length > 0) return;
  const answers = queued.map((command) => QUEUED[command]);
  const replies = t.askAll(t.words.map((command) => command.split(' ')));
  const expected = t.args.has('DISCARD') ? 'OK' : answers.includes(null) ? ANY_ERROR : answers;
  t.compare(replies[replies.length - 1], expected);
  if (expected === answers && queued.includes('SELECT 2')) t.line.database = 2;
  t.expect(withFields({ db: t.line.database }), ['CLIENT', 'INFO']);
}

function clientFieldsOf({
  name,
  database,
  protocol,
  user,
  subscriptions,
  cache,
  endpoint,
}: Line): Record<string, Expected> {
  const [sub, psub, ssub] = ['channel', 'pattern', 'shard'].map(
    (scope) => subscriptions.filter((one) => one.scope === scope).length,
  );
  const flags = subscriptions.length > 0 ? 'P' : 'N';
  return {
    addr: `${endpoint.peer?.remote}`,
    laddr: endpoint.remote,
    name,
    db: database,
    resp: protocol,
    user,
    sub,
    psub,
    ssub,
    flags,
    redir: cache?.tracking.redirect ?? -1,
  };
}

/** The connections to the same node or proxy that have sent something. */
function neighboursOf({ harness, line }: Talk): Line[] {
  return harness.lines.filter(
    ({ entrance, hasCodes, mayClose }) => entrance.node === line.entrance.node && hasCodes && !mayClose,
  );
}

function listed(reply: Reply, { endpoint }: Line): string | null {
  return (
    String(reply)
      .split('\n')
      .find((text) => text.includes(` addr=${endpoint.peer?.remote} `)) ?? null
  );
}

function list(t: Talk): void {
  const idle = neighboursOf(t).filter(({ pending }) => pending.length === 0);
  const reply = t.ask();
  for (const line of t.state.isDisturbed ? [] : idle.filter(({ isClosed }) => !isClosed)) {
    const isShown = !t.args.has('TYPE') || t.args.has(line.subscriptions.length > 0 ? 'PUBSUB' : 'NORMAL');
    t.compare(listed(reply, line), isShown ? withFields(clientFieldsOf(line)) : null);
  }
}

/** The connection of the client that the talk names, as CLIENT LIST shows it. Null unless both are at the same node or proxy. */
export function namedNeighbour(
  t: Talk,
): { readonly line: Line; readonly id: string; readonly isBlocked: boolean } | null {
  const line = neighboursOf(t).find(({ label }) => label.startsWith(`${t.args.one('client')}-`));
  const text = line && listed(t.ask(['CLIENT', 'LIST']), line);
  return line && text && !line.isClosed
    ? { line, id: `${fieldsOf(text).get('id')}`, isBlocked: /flags=P?b/.test(text) }
    : null;
}

function kill(t: Talk): void {
  const other = namedNeighbour(t);
  if (other === null || t.state.isDisturbed) return;
  const { line, id } = other;
  const address = `${line.endpoint.peer?.remote}`;
  const ask = (expected: Expected, ...words: string[]) => t.expect(expected, ['CLIENT', 'KILL', ...words]);
  t.expect(textLike(new RegExp(`^id=${id} .*\n$`)), ['CLIENT', 'LIST', 'ID', id, '99999']);
  for (const filter of [
    ['USER', 'nobody'],
    ['MAXAGE', '9999'],
    ['TYPE', 'master'],
    ['LADDR', 'nowhere:1'],
  ])
    ask(0, 'ID', id, ...filter);
  if (line === t.line) ask(0, 'ID', id);
  line.mayClose = true;
  if (t.words.length === 3) ask('OK', address);
  else ask(1, t.words[2], t.args.has('ID') ? id : address, 'LADDR', line.endpoint.remote, 'SKIPME', 'NO');
  t.expectClosed(line);
}

function unblock(t: Talk): void {
  const other = namedNeighbour(t);
  const call = other?.line.oldestCall;
  if (other === null || (call !== undefined && (!other.isBlocked || other.line.pending.length > 1))) return;
  other.line.isUnblocked = call !== undefined;
  const reply = t.ask(t.words.with(2, other.id));
  const hasEnded = t.state.runUntil(1000, () => other.line.oldestCall === undefined);
  if (call === undefined) t.compare(reply, 0);
  else if (!hasEnded && !t.state.isDisturbed) t.fail(`${call} is still blocked`);
}
