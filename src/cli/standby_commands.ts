/** The commands that promote a standby, and that list what its old primary alone has. */

import type { Subcommand } from './args.ts';
import { givenPath } from './given.ts';
import { ms, NODE_OPTION, textOption } from './options.ts';
import { LOGIN_FLAGS, TLS_FLAGS } from './security_flags.ts';

export const STANDBY_COMMANDS: readonly Subcommand[] = [
  {
    name: 'promote',
    summary: 'Turn a standby into a cluster that takes writes; its primary retires first',
    usage: 'envelopedb promote --node LIST [options]',
    positionals: [],
    options: {
      node: textOption(
        'LIST',
        "host:port of the standby's nodes, or of its server. Those of their --peers are found",
      ),
      primary: textOption(
        'LIST',
        'host:port of nodes of the primary (default: those that the standby knows)',
      ),
      announce: textOption(
        'LIST',
        "host:port at which the primary's clients reach the new cluster, if not at its nodes' own addresses",
      ),
      'primary-is-lost': {
        type: 'flag',
        description: 'The primary is down: give up the writes that the standby lacks',
      },
      'with-old-users': {
        type: 'flag',
        description: 'Also promote a standby that was locked out, and so may lack a change of the users',
      },
      without: textOption(
        'LIST',
        "The standby's nodes that are down or far behind, and are left out of the cluster",
      ),
      cancel: { type: 'flag', description: 'Let the nodes of an unfinished promotion follow again' },
      'wait-ms': ms(60_000, 1000, 86_400_000, 'How long each step may take, such as catching up'),
      ...TLS_FLAGS,
      ...LOGIN_FLAGS,
    },
    run: async (values) => (await import('./promote.ts')).runPromote(values),
  },
  {
    name: 'unfollowed',
    summary: "List the keys that an old primary wrote or deleted after its standby's last moment",
    usage: 'envelopedb unfollowed DIR --node HOST:PORT [options]',
    positionals: [
      {
        name: 'DIR',
        description:
          "A stopped node's directory, or what it has set aside, such as ./data/node-9001/set-aside-1",
      },
    ],
    options: {
      node: { ...NODE_OPTION, description: 'Any node of the promoted cluster' },
      values: textOption(
        'DIR',
        'Also write the values and deletions into this new directory, as one export for each bucket',
      ),
      ...TLS_FLAGS,
      ...LOGIN_FLAGS,
    },
    run: async (values, [directory]) =>
      (await import('./unfollowed.ts')).runUnfollowed(givenPath(directory), values),
  },
];
