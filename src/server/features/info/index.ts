/** INFO, with the fields that other features declare, and the small commands that describe the node. */

import { ANY, fast } from '../../../protocol/definition.ts';
import { ADMIN, constant, familyWithHelp, immediateCommand, PLAIN } from '../../../protocol/node_commands.ts';
import { MODULES } from '../../../protocol/redis_version.ts';
import { replyOf, timeReply } from '../../../protocol/reply.ts';
import { feature } from '../feature.ts';
import { CommandLines } from './command_lines.ts';
import { info } from './info.ts';
import { askingOf, KeyCounts } from './key_counts.ts';
import { RateMeter } from './rate_meter.ts';

export const INFO = feature({
  needs: ['options', 'clock', 'shards', 'clients', 'limits', 'status', 'reports'],
  start: ({ clock, shards, clients }) => ({
    keyCounts: new KeyCounts({ shards, clock }),
    commandRate: new RateMeter(clock),
    commandLines: new CommandLines(clients.statistics),
    startedAtMs: clock.monotonicMs(),
    startedAtWallMs: clock.wallMs(),
  }),
  commands: {
    INFO: {
      group: 'server',
      help: ['[section...]', 'The state of this node'],
      ...immediateCommand('info', { access: 'admin', categories: ['dangerous'] }, 0, ANY),
    },
    MODULE: {
      group: 'server',
      help: ['LIST', 'The modules of Redis whose commands are built in'],
      ...familyWithHelp('MODULE', 'admin', { LIST: constant('module|list', ADMIN, replyOf(MODULES)) }),
    },
    TIME: {
      group: 'server',
      help: ['', 'The wall clock of this node'],
      ...immediateCommand('time', fast(PLAIN)),
    },
  },
  prepare({ keyCounts }, client, command) {
    if (command.verb !== 'node' || command.name !== 'info') return null;
    const mayCount = client.rights?.seesAll && client.rights.check(command, client.parser.used) === null;
    return keyCounts.prepare(client, mayCount ? askingOf(command.args) : 'not');
  },
  handlers: { info, time: (_none, _client, { clock }) => timeReply(clock.wallMs()) },
});
