/** `envelopedb member`: who belongs to a running group, and changes of that. Any node takes it to the leader. */

import { parseAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import { Client } from '../client/client.ts';
import type { AccessOptions } from '../client/seams.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import { given } from './given.ts';

export interface MemberCommand {
  readonly action: string;
  /** host:port for `add`, the number of a node for the others but `list`; null: not given. */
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

/** @returns what is to be printed. @throws EnvelopeError */
export async function runMember({ action, which, node, access }: MemberCommand): Promise<string> {
  const spec = Object.hasOwn(ACTIONS, action) ? ACTIONS[action] : undefined;
  if (spec === undefined) {
    const known = Object.keys(ACTIONS).join(', ');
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
        return table(reply.value === null ? '' : fromUtf8(reply.value));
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

/** A member that is added again keeps its number and its place. */
async function isVoter(client: Client, id: number): Promise<boolean> {
  const reply = await client.command('MEMBER', 'LIST');
  const text = reply.type === 'bulk' && reply.value !== null ? fromUtf8(reply.value) : '';
  return new RegExp(`^${id} \\S+ voter`, 'm').test(text);
}

function table(text: string): string {
  const rows = text.split('\r\n').filter((line) => line !== '');
  return ['NODE ADDRESS ROLE', ...rows].map((row) => `${row}\n`).join('');
}

/** On standard error: programs read the table. */
async function warnOfUnreachable(client: Client): Promise<void> {
  const reply = await client.command('INFO');
  if (reply.type !== 'bulk' || reply.value === null) return;
  for (const line of fromUtf8(reply.value).split('\r\n')) {
    const problem = /^problem_\d+:(peer-unreachable .*)$/.exec(line)?.[1];
    if (problem !== undefined) process.stderr.write(`${problem}\n`);
  }
}
