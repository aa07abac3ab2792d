/** Users with passwords and channel rules (docs/security.md). They may use all keys and commands: the generator's users test those rights. */

import { CHANNELS, SHARD_CHANNEL } from '../../../model/commands/messages.ts';
import { ANY_ERROR, DENIED } from '../../../model/execute.ts';
import { bytesOf, ErrorReply, type Expected, Refusal } from '../../../model/reply.ts';
import type { Words } from '../../../model/syntax.ts';
import type { Scope } from '../../checks/deliveries.ts';
import type { Line } from '../../run/line.ts';
import { SPREAD_MS } from '../helpers/cluster.ts';
import { isAlone } from '../helpers/conditions.ts';
import { AT_NODES, type Talk, type Topic, talk, textLike, withFields } from '../talk.ts';

interface User {
  isOn: boolean;
  /** Null: any password will do. */
  passwords: Set<string> | null;
  /** Otherwise only the channels of the generator's messages. */
  hasAllChannels: boolean;
}

const OWN_CHANNELS = [...CHANNELS, SHARD_CHANNEL];
const WRONG = new Refusal('WRONGPASS');

const usersOfRun = (): Map<string, User> => new Map();

export const USERS: Topic = {
  name: 'users',
  isShared: true,
  slots: { user: ['ann', 'ann', 'bob'], password: ['one', 'one', 'two'], bits: ['1', '5', '4096'] },
  rows: [
    talk(
      'ACL SETUSER user (ON|ON|ON|OFF) [RESETPASS] (NOPASS|ADD password|ADD password) [ALLCHANNELS]',
      setUser,
    ),
    talk('ACL DELUSER user', (t) => {
      const users = t.harness.once(usersOfRun);
      change(t, t.words, Number(users.delete(t.words[2])), () => true);
    }),
    talk('AUTH user password', logIn),
    talk('HELLO AUTH user password', logIn),
    talk('AUTH password', (t) => t.expect(ANY_ERROR), AT_NODES),
    talk('REQUIREPASS', requirePassword),
    talk('ACL WHOAMI', (t) => t.expect(t.line.user)),
    talk('ACL GETUSER user', (t) => {
      const user = t.harness.once(usersOfRun).get(t.words[2]);
      t.expect(
        user === undefined
          ? null
          : withFields({
              flags: [user.isOn ? 'on' : 'off', ...(user.passwords === null ? ['nopass'] : [])],
              passwords: Array.from(user.passwords ?? [], () => textLike(/.{16}/)),
              keys: '~*',
              channels: (user.hasAllChannels ? ['*'] : OWN_CHANNELS).map((name) => `&${name}`).join(' '),
            }),
      );
    }),
    talk('ACL (USERS|LIST)', (t) => {
      const names = [t.ask()]
        .flat()
        .flatMap((text) => /^(?:user )?(default|ann|bob)\b/.exec(`${text}`)?.[1] ?? []);
      t.compare(names.sort(), ['default', ...t.harness.once(usersOfRun).keys()].sort());
    }),
    talk('ACL DRYRUN user (GET K|PUBLISH C M|WHAT|GET)', (t) => {
      const user = t.harness.once(usersOfRun).get(t.words[2]);
      const isDenied = t.args.has('PUBLISH') && !user?.hasAllChannels;
      t.expect(
        user === undefined || t.words.length === 4 ? ANY_ERROR : isDenied ? textLike(/permission/) : 'OK',
      );
    }),
    talk('ACL GENPASS [bits]', (t) =>
      t.expect(textLike(new RegExp(`^[0-9a-f]{${Math.ceil(t.args.number('bits', 256) / 4)}}$`))),
    ),
    talk('ACL CAT [HYPERLOGLOG]', (t) => {
      const names = [t.ask()].flat();
      t.compare(
        names.filter((name) => /^(pf|hyper|get$)/.test(`${name}`)).sort(),
        t.words[2] ? ['pfadd', 'pfcount', 'pfmerge'] : ['hyperloglog'],
      );
    }),
    talk(
      'ACL LOG',
      (t) => {
        if (!t.harness.isIdle || t.state.isDisturbed) return;
        // A proxy tries to log in again when its user is deleted.
        if (t.harness.proxy !== null) return;
        t.expect('OK', ['ACL', 'LOG', 'RESET']);
        for (const name of ['other', 'nobody', 'nobody']) t.expect(WRONG, ['AUTH', name, 'wrong']);
        t.expect([withFields({ count: 2, reason: 'auth', username: 'nobody' })], ['ACL', 'LOG', '1']);
        t.expect([withFields({ count: 2 }), withFields({ count: 1, username: 'other' })]);
      },
      AT_NODES,
    ),
  ],
};

/** The error for a subscription that the connection's user may not make, or null. */
export function channelDenial(
  { harness, line }: Talk,
  scope: Scope,
  names: readonly string[],
): Refusal | null {
  const user = harness.once(usersOfRun).get(line.user);
  return user === undefined || names.every((name) => maySubscribe(user, scope, name)) ? null : DENIED;
}

function maySubscribe({ hasAllChannels }: User, scope: Scope, name: string): boolean {
  return hasAllChannels || (scope !== 'pattern' && OWN_CHANNELS.includes(name));
}

function setUser(t: Talk): void {
  const { args } = t;
  const users = t.harness.once(usersOfRun);
  const kept = args.has('RESETPASS') ? [] : (users.get(args.one('user'))?.passwords ?? []);
  const passwords = args.has('NOPASS') ? null : new Set([...kept, args.one('password')]);
  const user = { isOn: args.has('ON'), passwords, hasAllChannels: args.has('ALLCHANNELS') };
  const channels = user.hasAllChannels ? [] : ['resetchannels', ...OWN_CHANNELS.map((name) => `&${name}`)];
  users.set(args.one('user'), user);
  const words = [...t.words.join(' ').replace('ADD ', '>').split(' '), '~*', '+@all', ...channels];
  change(
    t,
    words,
    'OK',
    ({ subscriptions }) =>
      !user.isOn || subscriptions.some(({ scope, name }) => !maySubscribe(user, scope, name)),
  );
}

/** The user's connections end: those that have lost a right by the cluster's hand, and the others by their own. */
function change(t: Talk, words: Words, expected: Expected, hasLostRight: (line: Line) => boolean): void {
  const lines = t.harness.lines.filter(
    ({ user, subscriptions }) => user === words[2] || (user !== 'default' && subscriptions.length > 0),
  );
  const doomed = lines.filter(
    (line) => line.user === words[2] && line.pending.length === 0 && hasLostRight(line),
  );
  for (const line of lines) if (!doomed.includes(line)) line.leave();
  for (const line of doomed) line.mayClose = true;
  try {
    t.aside().expect(expected, words);
    t.state.world.advance(SPREAD_MS);
    for (const line of doomed) {
      // A proxy finds out only when the client sends something.
      const [reply] =
        (line.order.isToProxy && line.subscriptions.length === 0 && line.ask([['EXISTS', 'nothing']])) || [];
      if (!(reply instanceof ErrorReply)) t.expectClosed(line);
    }
  } finally {
    for (const line of doomed) line.leave();
  }
}

/** Gives the default user a password for a moment, which ends all connections that have none. */
function requirePassword(first: Talk): void {
  const { harness, state } = first;
  if (!isAlone(first) || harness.deliveries.subscriptions.some(({ hasEnded }) => !hasEnded)) return;
  for (const line of harness.lines) line.leave();
  const t = first.as('keeper@1');
  t.compare(
    t.askAll([
      ['ACL', 'SETUSER', 'keeper', 'on', 'nopass', '+@all'],
      ['AUTH', 'keeper', 'any'],
      ['ACL', 'SETUSER', 'default', '>secret'],
    ]),
    ['OK', 'OK', 'OK'],
  );
  state.world.advance(SPREAD_MS);
  const needsLogin = new Refusal('NOAUTH');
  for (const way of [`${state.setup.nodes}`, 'proxy']) {
    const stranger = harness.lineOf(`stranger@${way}`);
    const commands = [
      ['GET', 'k'],
      ['HELLO'],
      ['MULTI'],
      ['AUTH', 'wrong'],
      ['AUTH', 'secret'],
      ['EXISTS', 'nothing'],
      ['RESET'],
      ['PING'],
    ];
    t.compare(stranger.ask(commands), [
      needsLogin,
      needsLogin,
      needsLogin,
      WRONG,
      'OK',
      0,
      'RESET',
      needsLogin,
    ]);
    stranger.leave();
  }
  const flooding = harness.lineOf('stranger@1');
  flooding.mayClose = true;
  flooding.endpoint.write(bytesOf(`AUTH ${'_'.repeat(20_000)}`));
  t.expectClosed(flooding);
  t.expect('OK', ['ACL', 'SETUSER', 'default', 'nopass']);
  t.line.leave();
  state.world.advance(SPREAD_MS);
}

function logIn(t: Talk): void {
  const { args, line, state } = t;
  const user = t.harness.once(usersOfRun).get(args.one('user'));
  const isRight = user?.isOn === true && (user.passwords?.has(args.one('password')) ?? true);
  // A node without a leader checks a login against its own copy of the users.
  if (
    state.isDisturbed ||
    line.monitor !== null ||
    line.order.watches.length > 0 ||
    (line.subscriptions.length > 0 && (line.user !== 'default' || !user?.hasAllChannels))
  )
    return;
  const words = args.has('HELLO') ? t.words.toSpliced(1, 0, `${line.protocol}`) : t.words;
  const reply = t.ask(words);
  if (state.isDisturbed) line.leave();
  else t.compare(reply, !isRight ? WRONG : args.has('HELLO') ? withFields({ proto: line.protocol }) : 'OK');
  if (isRight) line.user = args.one('user');
}
