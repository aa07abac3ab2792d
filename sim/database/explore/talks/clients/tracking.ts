/** CLIENT TRACKING and its relatives. `checks/client_cache.ts` checks the invalidations. */

import { ANY_ERROR } from '../../../model/execute.ts';
import { ClientCache } from '../../checks/client_cache.ts';
import { type Talk, type Topic, talk } from '../talk.ts';
import { namedNeighbour } from './connections.ts';

const MODES = ['optin', 'optout', 'bcast'] as const;

export const TRACKING: Topic = {
  name: 'tracking',
  slots: { prefix: ['', '{t}', 's', 'string', 'l', 'hash1', '{t}s'] },
  rows: [
    talk('CLIENT TRACKING ON [OPTIN|OPTOUT|BCAST [(PREFIX prefix)...]] [NOLOOP] [REDIRECT client]', turnOn),
    talk('CLIENT TRACKING ON [BCAST]', turnOn),
    talk('CLIENT TRACKING OFF', (t) => {
      t.expect('OK');
      t.line.cache = null;
    }),
    talk('CLIENT CACHING (YES|NO)', (t) => {
      const { cache, isOpted } = t.line;
      const fits = cache?.tracking.mode === (t.args.has('YES') ? 'optin' : 'optout');
      // As in Redis, a refused one leaves the one before it in force.
      t.line.isOpted = t.expect(fits ? 'OK' : ANY_ERROR) || isOpted;
    }),
    talk('CLIENT GETREDIR', (t) => t.expect(t.line.cache?.tracking.redirect ?? -1)),
    talk('CLIENT TRACKINGINFO', (t) => {
      const { cache, isOpted } = t.line;
      const { mode = 'all', isNoLoop, redirect = -1, prefixes = [] } = cache?.tracking ?? {};
      const flags = [
        cache ? 'on' : 'off',
        mode !== 'all' && mode,
        isOpted && (mode === 'optin' ? 'caching-yes' : 'caching-no'),
        isNoLoop && 'noloop',
      ];
      t.expect(['flags', flags.flatMap((flag) => flag || []), 'redirect', redirect, 'prefixes', prefixes]);
    }),
  ],
};

function turnOn(t: Talk): void {
  const { line, args } = t;
  const other = args.has('REDIRECT') ? namedNeighbour(t) : { line, id: '0' };
  if (other === null || (other.line !== line && t.state.isDisturbed)) return;
  const words = args.has('REDIRECT') ? t.words.with(-1, other.id) : t.words;
  const mode = MODES.find((one) => args.has(one.toUpperCase())) ?? 'all';
  const before = line.cache?.tracking ?? { mode, prefixes: [] };
  const modes = new Set([mode, before.mode]);
  if (!t.expect(modes.size === 1 || (modes.has('all') && !modes.has('bcast')) ? 'OK' : ANY_ERROR, words))
    return;
  const prefixes = [
    ...before.prefixes,
    ...(mode === 'bcast' && !args.has('prefix') ? [''] : args.all('prefix')),
  ];
  line.cache = new ClientCache(t.state, {
    mode,
    prefixes,
    isNoLoop: args.has('NOLOOP'),
    target: other.line,
    redirect: Number(other.id),
  });
  other.line.caches.add(line.cache);
}
