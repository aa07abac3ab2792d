/**
 * Serves `envelopedb promote`: a standby passes its requests to the loop that follows, and a primary answers them here. It also
 * lets a primary and its successor find each other.
 */

import { decode, encode } from '@msgpack/msgpack';
import { EnvelopeError, type Outcome, toError } from '../../../base/errors.ts';
import { fromUtf8 } from '../../../codec/bytes.ts';
import { isWord } from '../../../protocol/arguments.ts';
import { ADMIN, PLAIN, task } from '../../../protocol/node_commands.ts';
import { codedReply, errorReply, failureReply, replyOf } from '../../../protocol/reply.ts';
import { isSentinelChannel } from '../../../protocol/sentinel_command.ts';
import { PROMOTION_REQUEST, type PromotionRequest } from '../../../wire/backup/promotion.ts';
import { SUCCESSION_WORDS_MAX, SuccessionAnswer } from '../../../wire/backup/succession.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { secretsOf } from '../../options/node_options.ts';
import { BACKUP } from '../backup/index.ts';
import { BLOCKING } from '../blocking/index.ts';
import { feature } from '../feature.ts';
import { FirstElection } from './first_election.ts';
import { LastFollowers } from './last_followers.ts';
import { Primary } from './primary.ts';
import { StandbyWatch } from './standby_watch.ts';
import { Successor } from './successor.ts';

const FORBIDDEN = codedReply(
  'NOPERM',
  'a promotion needs a user who may read and write all keys of all buckets',
);

export const PROMOTION = feature({
  needs: ['options', 'shards', 'clients', 'bus', 'peers'],
  uses: [BLOCKING, BACKUP],
  start({ shards, bus, peers, followers, backups, history, status }) {
    const primary = new Primary(shards);
    const watch = new StandbyWatch({ shards, bus, peers, primary, followers });
    backups.hearsSuccessor = () => watch.hearsSuccessor;
    const last = new LastFollowers({ shards, history, followers, status });
    history.withholdsLog = () => last.areGivenUp && watch.hearsSuccessor;
    return {
      primary,
      watch,
      last,
      successor: new Successor(shards),
      election: new FirstElection({ shards, peers }),
    };
  },
  commands: {
    STANDBY: {
      group: 'replication',
      help: ['digest request', 'Serves envelopedb promote'],
      ...task('standby', { ...ADMIN, users: 'known', isDirect: true }, 2),
    },
    SUCCESSION: {
      group: 'replication',
      help: ['ASK|TELL|FOLLOWS word [word...]', 'Tells a primary that its standby was promoted'],
      ...task('succession', { ...PLAIN, isDirect: true }, 2, 1 + SUCCESSION_WORDS_MAX),
    },
  },
  tasks: {
    succession([verb, ...args], _client, { options, watch, successor, followers }, done) {
      const words = args.map((word) => fromUtf8(word));
      const say = (text: string): void => done({ type: 'simple', text });
      const state = options.standby?.stateAs?.(words[0]);
      if (isWord(verb, 'TELL')) say(watch.onProof(words, 'told'));
      else if (isWord(verb, 'FOLLOWS'))
        say(followers.reportOfHistoryStandby(args) ? SuccessionAnswer.Following : SuccessionAnswer.Unknown);
      else if (!isWord(verb, 'ASK')) done(errorReply('syntax error'));
      else if (state === 'current') say(SuccessionAnswer.Current);
      else if (state === 'following') say(SuccessionAnswer.Following);
      else say(successor.answer(words));
    },
    standby([digest, bytes], client, { options, primary }, done) {
      const { sha256 } = secretsOf(options);
      const reply = (outcome: Outcome<unknown>): void => {
        if (outcome.ok) {
          const answer = encode(outcome.value);
          done(replyOf([sha256(answer), answer]));
        } else if (outcome.error instanceof EnvelopeError && outcome.error.code === 'CONNECTION')
          done(failureReply('unavailable', outcome.error.message));
        else done(errorReply(outcome.error.message));
      };
      if (client.rights?.seesAll !== true) return done(FORBIDDEN);
      if (fromUtf8(digest) !== sha256(bytes))
        return done(failureReply('unavailable', 'the request was damaged on its way'));
      let request: PromotionRequest;
      try {
        request = PROMOTION_REQUEST.decode(decode(bytes.slice()));
      } catch (error) {
        return reply({ ok: false, error: toError(error) });
      }
      if (!client.rights.writesAll && request.type !== 'state' && request.type !== 'revisions')
        done(FORBIDDEN);
      else if (options.standby === undefined) primary.answer(request, reply);
      else if (options.standby.answer === undefined) done(errorReply('this standby cannot be promoted'));
      else options.standby.answer(request, reply);
    },
  },
  info: ({ primary: { retirement } }) =>
    retirement === null ? {} : { Replication: { retired_in_favour_of: retirement.successor.join() } },
  on: {
    group: ({ primary, options }, hosted) => {
      if (options.standby === undefined) primary.onGroup(hosted);
    },
    systemChange: ({ options, watch, successor }) =>
      options.clock.later(() => {
        watch.review();
        successor.review();
      }),
    retirement({ blocked, clients, watch, last }) {
      last.onRetirement();
      watch.onRetirement();
      blocked.onRetired();
      for (const client of clients.listed) if (awaitsNews(client)) clients.kill(client);
    },
    stopping: ({ election }) => election.stop(),
    stop: ({ primary, watch, successor }) => {
      for (const part of [primary, watch, successor]) part.stop();
    },
  },
});

/** Whether the client would wait in vain for messages or invalidations. A proxy is sent on with all its clients. */
function awaitsNews({ isRelaying, tracker, subscriber }: ClientState): boolean {
  const { channel = new Map(), pattern, shard } = subscriber?.names ?? {};
  const hearsMessages =
    Boolean(pattern?.size || shard?.size) || ![...channel.values()].every(isSentinelChannel);
  return !isRelaying && (tracker !== null || hearsMessages);
}
