/** The handlers of the commands that the node answers itself, without its group. */

import { plainAnswer } from '../../protocol/answer.ts';
import { integerIn, isWord } from '../../protocol/arguments.ts';
import type { NodeCommandName, TaskName } from '../../protocol/command.ts';
import { errorReply, failureReply, OK, replyOf, SYNTAX_ERROR, timeReply } from '../../protocol/reply.ts';
import { checkScript } from '../../protocol/script_commands.ts';
import { CLIENT_HANDLERS } from '../features/client_list/client_commands.ts';
import { configGet, configSet } from '../features/config/config_commands.ts';
import { info } from '../features/info/info.ts';
import { LATENCY_HANDLERS } from '../features/latency/latency_commands.ts';
import { finishUpgrade } from '../features/maintenance/finish_upgrade.ts';
import { SHARD_HANDLERS, SHARD_TASKS } from '../features/maintenance/shard_commands.ts';
import { PUBSUB_TASKS } from '../features/pubsub/pubsub_tasks.ts';
import { FUNCTION_TASKS } from '../features/scripts/function_commands.ts';
import { killScript } from '../features/scripts/script_kill.ts';
import { CLUSTER_HANDLERS } from '../features/topology/cluster_commands.ts';
import { role, wait, waitAof } from '../features/topology/replication.ts';
import { clientTracking, TRACKING_HANDLERS } from '../features/tracking/tracking_commands.ts';
import { TRAFFIC_HANDLERS, trafficBigKeys } from '../features/traffic/traffic_commands.ts';
import { auth, hello } from '../features/users/login_commands.ts';
import { USER_HANDLERS, USER_TASKS } from '../features/users/user_commands.ts';
import type { Handler, TaskHandler } from '../front/front_door.ts';

export const HANDLERS: Readonly<Record<NodeCommandName, Handler>> = {
  ...CLIENT_HANDLERS,
  ...TRACKING_HANDLERS,
  ...CLUSTER_HANDLERS,
  ...SHARD_HANDLERS,
  ...USER_HANDLERS,
  ...LATENCY_HANDLERS,
  ...TRAFFIC_HANDLERS,
  info,
  role,
  sentinel: (args, { connection }, { sentinel }) => sentinel.answer(args, connection, 'client'),
  wait,
  waitaof: waitAof,
  'config|get': configGet,
  'config|set': configSet,
  'slowlog|get': ([word], _client, { slowLog }) => {
    const count = word === undefined ? 10 : integerIn(word, -1, Number.MAX_SAFE_INTEGER);
    if (count === null) return errorReply('count should be greater than or equal to -1');
    return replyOf(slowLog.entries.slice(0, count < 0 ? undefined : count));
  },
  'slowlog|len': (_none, _client, { slowLog }) => replyOf(slowLog.entries.length),
  'slowlog|reset': (_none, _client, { slowLog }) => {
    slowLog.reset();
    return OK;
  },
  time: (_none, _client, { clock }) => timeReply(clock.wallMs()),
  // This synchronous version runs only inside MULTI. Elsewhere SCRIPT LOAD has an asynchronous handler.
  'script|load': ([source], _client, { scripts, scriptChecks }) => {
    const refusal = checkScript(source);
    if (refusal !== null) return errorReply(refusal.message);
    const error = scriptChecks.checkAtOnce(source);
    return error === null ? replyOf(scripts.add(source)) : plainAnswer(error);
  },
  'script|exists': (digests, _client, { scripts }) =>
    replyOf(digests.map((digest) => (scripts.find(digest) === null ? 0 : 1))),
  'script|flush': ([how], _client, { scripts }) => {
    if (how !== undefined && !isWord(how, 'ASYNC') && !isWord(how, 'SYNC')) return SYNTAX_ERROR;
    scripts.clear();
    return OK;
  },
};

export const TASKS: Readonly<Record<TaskName, TaskHandler>> = {
  ...USER_TASKS,
  ...SHARD_TASKS,
  ...PUBSUB_TASKS,
  subscribe: tellingSentinel(PUBSUB_TASKS.subscribe),
  psubscribe: tellingSentinel(PUBSUB_TASKS.psubscribe),
  ...FUNCTION_TASKS,
  'client|tracking': clientTracking,
  'traffic|bigkeys': trafficBigKeys,
  monitor: (_none, client, { monitors, clients }, done) => done(monitors.add(client, clients.get(client))),
  hello,
  auth,
  'member|finishupgrade': finishUpgrade,
  'backup|open': (args, client, { backups }, done) => backups.open(client, args, done),
  'backup|shards': (_none, client, { backups }, done) => done(backups.shards(client)),
  'backup|hold': (args, client, { backups }, done) => backups.hold(client, args, done),
  'backup|lock': (args, client, { backups }, done) => backups.lock(client, args, done),
  'backup|unlock': (args, client, { backups }, done) => backups.unlock(client, args, done),
  'backup|read': (args, client, { backups }, done) => done(backups.read(client, args, 'bytes')),
  'backup|digest': (args, client, { backups }, done) => done(backups.read(client, args, 'digest')),
  'script|load': ([word], _client, { scripts, scriptChecks }, done) => {
    const refusal = checkScript(word);
    if (refusal !== null) return done(errorReply(refusal.message));
    const source = word.slice();
    scriptChecks.check(source, (error) =>
      done(error === null ? replyOf(scripts.add(source)) : plainAnswer(error)),
    );
  },
  'script|kill': killScript,
  merge: maintenance('merge'),
  flush: maintenance('flush'),
};

function tellingSentinel(subscribe: TaskHandler): TaskHandler {
  return (names, client, door, done) =>
    subscribe(names, client, door, (reply) => {
      door.sentinel.onSubscribed(client.connection);
      done(reply);
    });
}

/** Acts only on this node's stores, one after the other, and is not replicated. */
function maintenance(verb: 'merge' | 'flush'): TaskHandler {
  return (_none, { group }, { node }, done) => {
    const shards = group === node.first ? [...node.shards.map.all] : [];
    const next = (error: Error | null): void => {
      let shard = shards.shift();
      while (shard?.hosted === null) shard = shards.shift();
      if (error !== null) done(failureReply('internal', error.message));
      else if (shard === undefined) done(OK);
      else shard.hosted?.store[verb](next);
    };
    group.store[verb](next);
  };
}
