/** Subscribing, and the counts of subscribers. `checks/deliveries.ts` checks what arrives. */

import { CHANNELS, SHARD_CHANNEL } from '../../../model/commands/messages.ts';
import { globOf } from '../../../model/glob.ts';
import { inAnyOrder } from '../../../model/reply.ts';
import { COUNTED_CHANNEL, type Scope, Subscription } from '../../checks/deliveries.ts';
import { INVALIDATIONS } from '../../run/line.ts';
import { ANYWHERE, INTERRUPTED, type Talk, type Topic, talk } from '../talk.ts';
import { channelDenial } from './users.ts';

const SCOPES: Readonly<Record<string, Scope | undefined>> = { P: 'pattern', S: 'shard' };

export const SUBSCRIPTIONS: Topic = {
  name: 'subscriptions',
  slots: {
    channel: [
      ...CHANNELS,
      ...CHANNELS,
      COUNTED_CHANNEL,
      '__keyevent@1__:del',
      '__keyevent@1__:expired',
      '__keyspace@1__:string1',
      INVALIDATIONS,
    ],
    pattern: ['*', 'n*s', 'n[eo]*', 'c?unted', '__key*', '__keyspace@1__:*', '__keyevent@*'],
    shard: [SHARD_CHANNEL],
  },
  rows: [
    talk('SUBSCRIBE channel...', subscribe, ANYWHERE),
    talk('PSUBSCRIBE pattern...', subscribe, ANYWHERE),
    talk('SSUBSCRIBE shard', subscribe),
    talk('(UNSUBSCRIBE [channel...]|PUNSUBSCRIBE [pattern...])', unsubscribe, ANYWHERE),
    talk('SUNSUBSCRIBE [shard]', unsubscribe),
    talk('PUBSUB (NUMSUB [channel...]|SHARDNUMSUB shard)', (t) =>
      t.expectSoon(() =>
        t.words.slice(2).flatMap((name) => [name, namesIn(t).filter((one) => one === name).length]),
      ),
    ),
    talk('PUBSUB (CHANNELS|SHARDCHANNELS) [pattern]', (t) =>
      t.expectSoon(() =>
        inAnyOrder([...new Set(namesIn(t))].filter(globOf(t.words[2] ?? '*')).map((name) => [name])),
      ),
    ),
    talk('PUBSUB NUMPAT', (t) => t.expectSoon(() => new Set(namesIn(t)).size)),
    talk('PUBLISH', (t) => {
      const count = () =>
        t.harness.deliveries.subscriptions.filter((one) => !one.hasEnded && one.covers(COUNTED_CHANNEL))
          .length;
      t.expectSoon(count, () => t.aside().ask(['PUBLISH', COUNTED_CHANNEL, '']));
    }),
  ],
};

function scopeOf({ words }: Talk): Scope {
  return SCOPES[words[0].replace(/(UN)?SUBSCRIBE$/, '')] ?? 'channel';
}

/** Shard channels are counted apart. */
function countOf(subscriptions: readonly Subscription[], scope: Scope): number {
  return subscriptions.filter((one) => !one.hasEnded && (one.scope === 'shard') === (scope === 'shard'))
    .length;
}

function subscribe(t: Talk): void {
  const { line, state, harness } = t;
  const [[verb, ...names], scope] = [t.words, scopeOf(t)];
  const denial = channelDenial(t, scope, names);
  if (denial !== null) {
    t.expect(denial);
    return;
  }
  t.askAll([]);
  const expected = names.map((name) => {
    if (!line.subscriptions.some((one) => one.scope === scope && one.name === name)) {
      const subscription = new Subscription(line.label, scope, name);
      subscription.hasShare = line.entrance.way === 'cluster' && state.hasMasters;
      line.subscriptions.push(subscription);
      if (line.entrance.way !== 'sentinel') harness.deliveries.subscriptions.push(subscription);
    }
    return [verb.toLowerCase(), name, countOf(line.subscriptions, scope)];
  });
  t.compare(t.askAll([t.words], names.length), expected);
  for (const subscription of line.subscriptions)
    subscription.sinceUs = Math.min(subscription.sinceUs, state.nowUs);
}

function unsubscribe(t: Talk): void {
  const { line } = t;
  const [[verb, ...given], scope] = [t.words, scopeOf(t)];
  const own = line.subscriptions.filter((one) => one.scope === scope);
  const names = given.length > 0 ? given : own.length > 0 ? own.map(({ name }) => name) : [null];
  const expected = names.map((name) => {
    for (const one of own) one.hasEnded ||= one.name === name;
    return [verb.toLowerCase(), name, countOf(line.subscriptions, scope)];
  });
  t.compare(t.askAll([t.words], names.length), expected);
  line.subscriptions = line.subscriptions.filter(({ hasEnded }) => !hasEnded);
}

/** The name of each subscription that PUBSUB counts. A cluster port counts only those at its node. */
function namesIn({ harness, line, words }: Talk): string[] {
  const scope = words[1] === 'NUMPAT' ? 'pattern' : words[1].startsWith('SHARD') ? 'shard' : 'channel';
  const open = harness.deliveries.subscriptions.filter((one) => !one.hasEnded && one.scope === scope);
  if (line.entrance.way !== 'cluster') return open.map(({ name }) => name);
  // A proxy or a driver chooses its nodes.
  if (open.some(({ owner }) => !/@\d/.test(owner))) throw INTERRUPTED;
  return open.flatMap(({ owner, name }) => (owner.includes(`@${line.entrance.node}`) ? name : []));
}
