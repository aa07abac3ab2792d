/** `envelopedb member`: lists or changes the members of a running group. Any node forwards the command to the leader. */

import { parseAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import { type StandbyMember, standbyNodesIn } from '../base/standby_nodes.ts';
import { Client } from '../client/client.ts';
import { messageOf } from '../client/error_reason.ts';
import type { AccessOptions } from '../client/seams.ts';
import { formatMs } from '../display/figures.ts';
import { troubleOfStandbyNode } from '../display/follower_health.ts';
import { infoFieldsOf, textOf } from '../display/replies.ts';
import { runFound } from './found.ts';
import { given } from './given.ts';
import { runShrink } from './shrink.ts';
import { acceptedText } from './with_client.ts';

export interface MemberCommand {
  readonly action: string;
  /** host:port for `add`, a node id for `remove`, `promote` and `transfer`, a count for `shrink`. Null if omitted. */
  readonly which: string | null;
  /** host:port of any node of the group. */
  readonly node: string;
  readonly access?: AccessOptions;
  /** For `list`. */
  readonly showsVersions?: boolean;
  /** For `shrink` and `found`. */
  readonly waitMs?: number;
}

const ACTIONS: Readonly<
  Record<string, { readonly takes: 'nothing' | 'HOST:PORT' | 'ID'; readonly done: string }>
> = {
  list: { takes: 'nothing', done: '' },
  add: { takes: 'HOST:PORT', done: 'is a learner; start it with --join, and it becomes a voter' },
  remove: { takes: 'ID', done: 'has left the group; it can be stopped' },
  promote: { takes: 'ID', done: 'is a voter' },
  transfer: { takes: 'ID', done: 'is to lead' },
  'finish-upgrade': { takes: 'nothing', done: 'the upgrade is finished: earlier versions are now refused' },
};

/** Returns the text to print. */
export async function runMember(command: MemberCommand): Promise<string> {
  const { action, which, node, access, showsVersions } = command;
  if (action === 'shrink') {
    if (which === null) throw new EnvelopeError('USAGE', 'member shrink: COUNT is missing');
    return await runShrink(which, command);
  }
  if (action === 'found') {
    if (which !== null) throw new EnvelopeError('USAGE', `member found: unexpected argument '${which}'`);
    return await runFound(command);
  }
  const spec = Object.hasOwn(ACTIONS, action) ? ACTIONS[action] : undefined;
  if (spec === undefined) {
    const known = [...Object.keys(ACTIONS), 'drain', 'shrink', 'can-stop', 'found'].join(', ');
    throw new EnvelopeError('USAGE', `member: unknown action '${action}'; there are: ${known}`);
  }
  if (spec.takes === 'nothing' && which !== null) {
    throw new EnvelopeError('USAGE', `member ${action}: unexpected argument '${which}'`);
  }
  if (spec.takes !== 'nothing' && which === null) {
    throw new EnvelopeError('USAGE', `member ${action}: ${spec.takes} is missing`);
  }
  using client = await Client.connect(given('--node', parseAddress(node)), access);
  const words = which === null ? [] : [which];
  const reply = await client.command('MEMBER', action.replace('-', ''), ...words);
  switch (reply.type) {
    case 'error':
      throw new EnvelopeError('REPLY', messageOf(reply.text));
    case 'bulk': {
      const rows = textOf(reply)
        .split('\r\n')
        .filter((line) => line !== '');
      const info = await client.command('INFO');
      const fields = infoFieldsOf(textOf(info));
      const standbys = standbyNodesIn((name) => fields.get(name));
      if (standbys.length > 0) return tableOfStandby(standbys, fields);
      if (fields.has('retired_in_favour_of'))
        process.stderr.write(`this cluster has retired in favour of ${fields.get('retired_in_favour_of')}\n`);
      warnOfUnreachable(textOf(info));
      if (showsVersions !== true) return joinLines(['NODE ADDRESS ROLE', ...rows]);
      return tableWithVersions(rows, infoFieldsOf(acceptedText(info)));
    }
    case 'integer':
      if (action === 'add' && (await isVoter(client, reply.value))) {
        return `node ${reply.value} is a voter already\n`;
      }
      return `node ${reply.value} ${spec.done}\n`;
    default:
      return which === null ? `${spec.done}\n` : `node ${which} ${spec.done}\n`;
  }
}

/** A member that is added again keeps its id and its role. */
async function isVoter(client: Client, id: number): Promise<boolean> {
  const text = textOf(await client.command('MEMBER', 'LIST'));
  return new RegExp(`^${id} \\S+ voter`, 'm').test(text);
}

function joinLines(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}

function tableOfStandby(members: readonly StandbyMember[], info: ReadonlyMap<string, string>): string {
  process.stderr.write(`this is a read-only standby of ${info.get('standby_source')}\n`);
  for (const one of members) {
    const trouble = troubleOfStandbyNode(one);
    if (trouble !== null) process.stderr.write(`node ${one.id} at ${one.address} ${trouble}\n`);
  }
  const rows = members.map(
    ({ id, address, state, lagMs }) =>
      `${id} ${address} standby ${state} ${lagMs === null ? '-' : formatMs(lagMs)}`,
  );
  return joinLines(['NODE ADDRESS ROLE STATE LAG', ...rows]);
}

/** The role stays last, because it may have two words. */
function tableWithVersions(rows: readonly string[], info: ReadonlyMap<string, string>): string {
  const columns = ['versions', 'peer_revisions'].map(
    (name) => new Map((info.get(name) ?? '').split(' ').map((pair) => pair.split('=') as [string, string])),
  );
  const lines = rows.map((row) => {
    const [id, address, ...role] = row.split(' ');
    return [id, address, ...columns.map((column) => column.get(id) ?? 'unknown'), ...role].join(' ');
  });
  return joinLines(['NODE ADDRESS VERSION REVISION ROLE', ...lines, `upgrade: ${info.get('upgrade')}`]);
}

/** Warns on standard error, because programs parse the table on standard output. */
function warnOfUnreachable(info: string): void {
  for (const line of info.split('\r\n')) {
    const problem = /^problem_\d+:(peer-unreachable .*)$/.exec(line)?.[1];
    if (problem !== undefined) process.stderr.write(`${problem}\n`);
  }
}
