/** CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO. The error messages are Redis'. */

import { plainAnswer } from '../../../protocol/answer.ts';
import { integerIn, isWord, NOT_AN_INTEGER, printable } from '../../../protocol/arguments.ts';
import { errorReply, OK, type Reply, replyOf, SYNTAX_ERROR } from '../../../protocol/reply.ts';
import type { Tracker, TrackingOptions } from '../../connection/tracker.ts';
import type { Services, TaskHandler } from '../feature.ts';
import type { TrackingClient } from './trackers.ts';
import type { Tracking } from './tracking.ts';

interface TrackingParts extends Pick<Services, 'shards' | 'clients'> {
  readonly tracking: Tracking;
}

const SWITCHES = ['BCAST', 'OPTIN', 'OPTOUT', 'NOLOOP'];
const FLAG_OF_MODE = { all: [], in: ['optin'], out: ['optout'], broadcast: ['bcast'] };
/** Each key of the connection's own commands is compared with all of them. */
const PREFIXES_MAX = 256;

type Client = Pick<TrackingClient, 'tracker'>;
type Handler = (args: readonly Uint8Array[], client: Client) => Reply;

export const clientTracking: TaskHandler<TrackingParts> = (args, client, { tracking, clients }, done) => {
  const asked = askedTracking(args, client, () => clients.listed);
  if (asked === 'off') {
    tracking.turnOff(client);
    return done(OK);
  }
  if ('type' in asked) return done(asked);
  const { options, target } = asked;
  const isProxy = target === client && Boolean(client.subscriber?.outlet);
  if (!isProxy && [client, target].some((one) => clients.sessions.get(one)?.push === undefined))
    return done(errorReply('CLIENT TRACKING needs a connection of a Redis client to a node'));
  tracking.turnOn(client, options, target, (failure) => done(failure === null ? OK : plainAnswer(failure)));
};

/** Returns the client's options after CLIENT TRACKING, with the connection that gets its invalidations, or an error. */
export function askedTracking<Listed extends Client & { readonly id: number }>(
  [state, ...words]: readonly Uint8Array[],
  client: Listed,
  listed: () => readonly Listed[],
): { options: TrackingOptions; target: Listed } | 'off' | Reply {
  const options = isWord(state, 'ON') || isWord(state, 'OFF') ? parseOptions(words) : SYNTAX_ERROR;
  if ('type' in options) return options;
  if (isWord(state, 'OFF')) return 'off';
  const target = options.redirect === 0 ? client : listed().find(({ id }) => id === options.redirect);
  if (target === undefined) return errorReply('The client ID you want redirect to does not exist');
  const before = client.tracker?.options ?? { ...options, prefixes: [] };
  const modes = new Set([before.mode, options.mode]);
  if (modes.size > 1 && (modes.has('broadcast') || !modes.has('all')))
    return errorReply("You can't switch the mode of tracking before disabling tracking for this client");
  const prefixes = [...before.prefixes, ...options.prefixes];
  if (prefixes.length > PREFIXES_MAX)
    return errorReply(`a connection tracks at most ${PREFIXES_MAX} prefixes (max tracked prefixes)`);
  return { options: { ...options, prefixes }, target };
}

function parseOptions(words: readonly Uint8Array[]): TrackingOptions | Reply {
  const given = new Set<string>();
  const prefixes: Uint8Array[] = [];
  let redirect: number | null = 0;
  for (let at = 0; at < words.length; at++) {
    const option = printable(words[at]).toUpperCase();
    if (SWITCHES.includes(option)) given.add(option);
    else if (option === 'PREFIX' && at + 1 < words.length) prefixes.push(words[++at].slice());
    else if (option === 'REDIRECT' && at + 1 < words.length)
      redirect = integerIn(words[++at], 0, Number.MAX_SAFE_INTEGER);
    else return SYNTAX_ERROR;
  }
  const [isBroadcast, isIn, isOut, isNoLoop] = SWITCHES.map((option) => given.has(option));
  if (redirect === null) return errorReply(NOT_AN_INTEGER.message);
  if (prefixes.length > 0 && !isBroadcast)
    return errorReply('PREFIX option requires BCAST mode to be enabled');
  if (isBroadcast && (isIn || isOut)) return errorReply('OPTIN and OPTOUT are not compatible with BCAST');
  if (isIn && isOut) return errorReply("You can't use both OPTIN and OPTOUT");
  if (isBroadcast && prefixes.length === 0) prefixes.push(new Uint8Array(0));
  return {
    mode: isBroadcast ? 'broadcast' : isIn ? 'in' : isOut ? 'out' : 'all',
    prefixes,
    redirect,
    isNoLoop,
  };
}

export const TRACKING_HANDLERS = {
  'client|caching': ([word], { tracker }) => {
    const mode = tracker?.options.mode;
    if (tracker === null || (mode !== 'in' && mode !== 'out'))
      return errorReply(
        'CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
      );
    if (!isWord(word, 'YES') && !isWord(word, 'NO')) return SYNTAX_ERROR;
    if (isWord(word, 'YES') !== (mode === 'in'))
      return errorReply(
        `CLIENT CACHING ${mode === 'in' ? 'NO' : 'YES'} is only valid when tracking is enabled in ${mode === 'in' ? 'OPTOUT' : 'OPTIN'} mode.`,
      );
    tracker.isOpted = true;
    return OK;
  },
  'client|getredir': (_none, { tracker }) => replyOf(tracker?.options.redirect ?? -1),
  'client|trackinginfo': (_none, { tracker }) => {
    const flags: Reply = { type: 'set', items: flagsOf(tracker).map((flag) => replyOf(flag)) };
    const rest = ['redirect', tracker?.options.redirect ?? -1, 'prefixes', tracker?.options.prefixes ?? []];
    return { type: 'map', items: [replyOf('flags'), flags, ...rest.map((item) => replyOf(item))] };
  },
} satisfies Record<string, Handler>;

function flagsOf(tracker: Tracker | null): string[] {
  if (tracker === null) return ['off'];
  const { mode, isNoLoop } = tracker.options;
  const opted = tracker.isOpted ? [mode === 'in' ? 'caching-yes' : 'caching-no'] : [];
  return ['on', ...FLAG_OF_MODE[mode], ...opted, ...(isNoLoop ? ['noloop'] : [])];
}
