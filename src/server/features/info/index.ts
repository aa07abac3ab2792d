/** INFO, with the fields that other features declare, and the small commands that describe the node. */

import { ANY, fast } from '../../../protocol/definition.ts';
import { ADMIN, constant, familyWithHelp, immediateCommand, PLAIN } from '../../../protocol/node_commands.ts';
import { MODULES } from '../../../protocol/redis_version.ts';
import { replyOf, timeReply } from '../../../protocol/reply.ts';
import { feature } from '../feature.ts';
import { SEARCH_USE } from '../search_use/index.ts';
import { CommandLines } from './command_lines.ts';
import { ErrorCounts } from './error_counts.ts';
import { info } from './info.ts';
import { askingOf, KeyCounts } from './key_counts.ts';
import { RateMeter } from './rate_meter.ts';
import { asksForSearch, SearchSections } from './search_sections.ts';

export const INFO = feature({
  needs: ['options', 'clock', 'shards', 'clients', 'limits', 'status', 'reports'],
  uses: [SEARCH_USE],
  start: ({ clock, shards, clients, searchUse }) => ({
    searchSections: new SearchSections({ shards, clock, clients, searchUse }),
    errorCounts: new ErrorCounts(),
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
  prepare({ keyCounts, searchSections }, client, command) {
    if (command.verb !== 'node' || command.name !== 'info') return null;
    const mayCount = client.rights?.seesAll && client.rights.check(command, client.parser.used) === null;
    const keys = keyCounts.prepare(client, mayCount ? askingOf(command.args) : 'not');
    const indexes = mayCount && asksForSearch(command.args) ? searchSections.prepare(client) : null;
    return keys === null || indexes === null ? (keys ?? indexes) : (done) => indexes(() => keys(done));
  },
  on: { errorReply: ({ errorCounts }, _command, start) => errorCounts.add(start) },
  handlers: { info, time: (_none, _client, { clock }) => timeReply(clock.wallMs()) },
});
