/** Logins, and the cluster's users with their rights. */

import { AccessLog } from '../../../access/access_log.ts';
import { LoginQueues } from '../../../access/login_queues.ts';
import { Passwords } from '../../../access/passwords.ts';
import { ANY, fast } from '../../../protocol/definition.ts';
import {
  ADMIN,
  familyWithHelp,
  immediateCommand,
  OWN,
  PLAIN,
  task,
} from '../../../protocol/node_commands.ts';
import { secretsOf } from '../../options/node_options.ts';
import { CLIENT_LIST } from '../client_list/index.ts';
import { feature } from '../feature.ts';
import { auth, hello } from './login_commands.ts';
import { Refusals } from './refusals.ts';
import { USER_HANDLERS, USER_TASKS } from './user_commands.ts';
import { UserGossip } from './user_gossip.ts';
import { Users } from './users.ts';

export const USERS = feature({
  needs: ['options', 'clock', 'shards', 'clients', 'commands', 'limits', 'peers', 'bus'],
  uses: [CLIENT_LIST],
  start({ options, clock, shards, registry, peers, bus }) {
    const users = new Users(shards.first, clock, peers, shards.standby);
    const accessLog = new AccessLog(clock, options.logger);
    return {
      users,
      userGossip: new UserGossip(users, bus, clock, () => peers.trust.onUsersHeard()),
      passwords: new Passwords(secretsOf(options)),
      logins: new LoginQueues(clock),
      accessLog,
      refusals: new Refusals(accessLog, registry),
    };
  },
  commands: {
    HELLO: {
      group: 'connection',
      help: ['[2|3] [AUTH user password] [SETNAME name]', 'Chooses the protocol'],
      ...task('hello', { ...fast(OWN), isDirect: true }, 0, ANY),
    },
    AUTH: {
      group: 'connection',
      help: ['[user] password', 'Logs in'],
      ...task('auth', { ...fast(OWN), isDirect: true }, 1, 2),
    },
    ACL: {
      group: 'server',
      help: ['subcommand [argument...]', 'Users and their rights'],
      ...familyWithHelp('ACL', 'admin', {
        SETUSER: task('acl|setuser', { ...ADMIN, users: 'current' }, 1, ANY),
        DELUSER: task('acl|deluser', { ...ADMIN, users: 'current' }, 1, ANY),
        GETUSER: task('acl|getuser', { ...ADMIN, users: 'current', isRepeatable: true }, 1),
        LIST: task('acl|list', { ...ADMIN, users: 'current', isRepeatable: true }),
        USERS: task('acl|users', { ...ADMIN, users: 'current', isRepeatable: true }),
        DRYRUN: task('acl|dryrun', { ...ADMIN, users: 'current' }, 2, ANY),
        LOG: immediateCommand('acl|log', ADMIN, 0, 1),
        WHOAMI: immediateCommand('acl|whoami', PLAIN),
        CAT: immediateCommand('acl|cat', PLAIN, 0, 1),
        GENPASS: immediateCommand('acl|genpass', PLAIN, 0, 1),
      }),
    },
  },
  handlers: USER_HANDLERS,
  tasks: { ...USER_TASKS, hello, auth },
  prepare({ users }, client) {
    // A node that has just joined has a leader in a moment.
    return users.refusalOf(client.parser.used[0]) === null
      ? null
      : (done) => users.confirm(done, client.wait);
  },
  on: {
    linkUp: ({ userGossip }, peer) => userGossip.announce([peer]),
    stop({ userGossip, users }) {
      userGossip.stop();
      users.stop();
    },
    moment: ({ users }) => users.load(),
    leaderChange: ({ users }) => users.refresh(),
    stopping: ({ logins }) => logins.stop(),
  },
});
