/** This node's cache of scripts, and the cluster's libraries of functions. The replicas run them. */

import { plainAnswer } from '../../../protocol/answer.ts';
import { isWord } from '../../../protocol/arguments.ts';
import { ANY, family } from '../../../protocol/definition.ts';
import {
  type Access,
  familyWithHelp,
  immediateCommand,
  SCRIPTING,
  task,
} from '../../../protocol/node_commands.ts';
import { errorReply, OK, replyOf, SYNTAX_ERROR } from '../../../protocol/reply.ts';
import { checkScript } from '../../../protocol/script_commands.ts';
import { ScriptCache } from '../../../script/script_cache.ts';
import { feature } from '../feature.ts';
import { FUNCTION_TASKS } from './function_commands.ts';
import { Functions } from './functions.ts';
import { ScriptChecks } from './script_checks.ts';
import { killScript, startRoundKills } from './script_kill.ts';

const LIBRARIES: Access = { access: 'write', categories: ['write', 'scripting'] };

export const SCRIPTS = feature({
  needs: ['options', 'shards', 'clients', 'onFailure'],
  start: ({ options: { clock, luaRunner }, shards, onFailure }) => ({
    scripts: new ScriptCache(),
    killInRounds: startRoundKills(shards),
    functions: new Functions(shards.standby ?? shards.first.router),
    scriptChecks: new ScriptChecks({ clock, runner: luaRunner, onFailure }),
  }),
  commands: {
    SCRIPT: {
      group: 'scripts',
      help: ['LOAD|EXISTS|FLUSH|KILL [argument...]', 'The scripts that this node knows, or ends a long one'],
      ...family('connection', {
        LOAD: task('script|load', { ...SCRIPTING, isRepeatable: true }, 1),
        EXISTS: immediateCommand('script|exists', SCRIPTING, 1, ANY),
        FLUSH: immediateCommand('script|flush', SCRIPTING, 0, 1),
        KILL: task('script|kill', SCRIPTING),
      }),
    },
    FUNCTION: {
      group: 'scripts',
      help: [
        'LOAD|LIST|DELETE|FLUSH|DUMP|RESTORE|STATS|KILL [argument...]',
        "The cluster's libraries of functions",
      ],
      ...familyWithHelp('FUNCTION', 'connection', {
        LOAD: task('function|load', { ...LIBRARIES, users: 'current' }, 1, 2),
        LIST: task('function|list', { ...SCRIPTING, users: 'current', isRepeatable: true }, 0, 3),
        DELETE: task('function|delete', { ...LIBRARIES, users: 'current' }, 1),
        FLUSH: task('function|flush', { ...LIBRARIES, users: 'current' }, 0, 1),
        DUMP: task('function|dump', { ...SCRIPTING, users: 'current' }),
        RESTORE: task('function|restore', { ...LIBRARIES, users: 'current' }, 1, 2),
        STATS: task('function|stats', { ...SCRIPTING, users: 'current', isRepeatable: true }),
        KILL: task('script|kill', SCRIPTING),
      }),
    },
  },
  handlers: {
    // This synchronous version runs only inside MULTI. Elsewhere SCRIPT LOAD has an asynchronous handler.
    'script|load': ([source], _client, { scripts, scriptChecks }) => {
      const refusal = checkScript(source);
      if (refusal !== null) return errorReply(refusal.message);
      const error = scriptChecks.checkAtOnce(source);
      return error === null ? replyOf(scripts.load(source)) : plainAnswer(error);
    },
    'script|exists': (digests, _client, { scripts }) =>
      replyOf(digests.map((digest) => (scripts.find(digest) === null ? 0 : 1))),
    'script|flush': ([how], _client, { scripts }) => {
      if (how !== undefined && !isWord(how, 'ASYNC') && !isWord(how, 'SYNC')) return SYNTAX_ERROR;
      scripts.clear();
      return OK;
    },
  },
  tasks: {
    ...FUNCTION_TASKS,
    'script|load': ([word], _client, { scripts, scriptChecks }, done) => {
      const refusal = checkScript(word);
      if (refusal !== null) return done(errorReply(refusal.message));
      const source = word.slice();
      scriptChecks.check(source, (error) =>
        done(error === null ? replyOf(scripts.load(source)) : plainAnswer(error)),
      );
    },
    'script|kill': killScript,
  },
  on: { stop: ({ scriptChecks }) => scriptChecks.stop() },
  info: ({ scripts, shards, clients }) => ({
    Memory: { number_of_cached_scripts: scripts.size },
    Stats: {
      cross_slot_scripts: clients.counts.crossSlotScripts,
      cross_shard_scripts: shards.coordinators.seen.count,
      cross_shard_digests: shards.coordinators.seen.describe(),
    },
  }),
});
