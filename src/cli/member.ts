/** `envelopedb member`: lists or changes the members of a running group. Any node forwards the command to the leader. */

import { parseAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import { Client } from '../client/client.ts';
import type { AccessOptions } from '../client/seams.ts';
import { textOf } from '../tools/console/replies.ts';
import { given } from './given.ts';

export interface MemberCommand {
  readonly action: string;
  /** host:port for `add`, a node id for `remove`, `promote` and `transfer`. Null if omitted. */
  readonly which: string | null;
  /** host:port of any node of the group. */
  readonly node: string;
  readonly access?: AccessOptions;
}

const ACTIONS: Readonly<
  Record<string, { readonly takes: 'nothing' | 'HOST:PORT' | 'ID'; readonly done: string }>
> = {
  list: { takes: 'nothing', done: '' },
  add: { takes: 'HOST:PORT', done: 'is a learner; start it with --join, and it becomes a voter' },
  remove: { takes: 'ID', done: 'has left the group; it can be stopped' },
  promote: { takes: 'ID', done: 'is a voter' },
  transfer: { takes: 'ID', done: 'is to lead' },
};

/** Returns the text to print. */
export async function runMember({ action, which, node, access }: MemberCommand): Promise<string> {
  const spec = Object.hasOwn(ACTIONS, action) ? ACTIONS[action] : undefined;
  if (spec === undefined) {
    const known = [...Object.keys(ACTIONS), 'drain', 'can-stop'].join(', ');
    throw new EnvelopeError('USAGE', `member: unknown action '${action}'; there are: ${known}`);
  }
  if (spec.takes === 'nothing' && which !== null) {
    throw new EnvelopeError('USAGE', `member ${action}: unexpected argument '${which}'`);
  }
  if (spec.takes !== 'nothing' && which === null) {
    throw new EnvelopeError('USAGE', `member ${action}: ${spec.takes} is missing`);
  }
  const client = await Client.connect(given('--node', parseAddress(node)), access);
  try {
    const words = which === null ? [] : [which];
    const reply = await client.command('MEMBER', action, ...words);
    switch (reply.type) {
      case 'error':
        throw new EnvelopeError('REPLY', reply.text.replace(/^ERR /, ''));
      case 'bulk':
        await warnOfUnreachable(client);
        return table(textOf(reply));
      case 'integer':
        if (action === 'add' && (await isVoter(client, reply.value))) {
          return `node ${reply.value} is a voter already\n`;
        }
        return `node ${reply.value} ${spec.done}\n`;
      default:
        return `node ${which} ${spec.done}\n`;
    }
  } finally {
    client.close();
  }
}

/** A member that is added again keeps its id and its role. */
async function isVoter(client: Client, id: number): Promise<boolean> {
  const text = textOf(await client.command('MEMBER', 'LIST'));
  return new RegExp(`^${id} \\S+ voter`, 'm').test(text);
}

function table(text: string): string {
  const rows = text.split('\r\n').filter((line) => line !== '');
  return ['NODE ADDRESS ROLE', ...rows].map((row) => `${row}\n`).join('');
}

/** Warns on standard error, because programs parse the table on standard output. */
async function warnOfUnreachable(client: Client): Promise<void> {
  for (const line of textOf(await client.command('INFO')).split('\r\n')) {
    const problem = /^problem_\d+:(peer-unreachable .*)$/.exec(line)?.[1];
    if (problem !== undefined) process.stderr.write(`${problem}\n`);
  }
}
