/**
 * `envelopedb member found`: lets empty nodes found their cluster. The first founder does so only while this command keeps
 * asking, so that nodes which lose their disks later never begin anew by themselves.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { type Address, formatAddress, parseAddress } from '../base/address.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import { messageOf } from '../client/error_reason.ts';
import type { AccessOptions } from '../client/seams.ts';
import { FOUND, NOT_A_MEMBER, NOT_FOUNDING } from '../server/discovery/waiting_port.ts';
import { given } from './given.ts';
import { withClient } from './with_client.ts';

export interface FoundOptions {
  /** host:port of the first founder. */
  readonly node: string;
  readonly access?: AccessOptions | undefined;
  /** 0: `WAIT_MS`. */
  readonly waitMs?: number | undefined;
}

const WAIT_MS = 120_000;
const POLL_MS = 250;
const ATTEMPT_MS = 5000;

/** Returns the text to print. */
export async function runFound({ node, access, waitMs }: FoundOptions): Promise<string> {
  const address = given('--node', parseAddress(node));
  const deadlineMs = performance.now() + (waitMs || WAIT_MS);
  for (let reported = ''; ; await pause(POLL_MS)) {
    const why = await ask(address, access?.tls);
    if (why === null) return `${formatAddress(address)} is a member of a cluster\n`;
    if (performance.now() >= deadlineMs) throw new EnvelopeError('JOIN', `no cluster was founded: ${why}`);
    if (why !== reported) process.stderr.write(`envelopedb: waiting: ${why}\n`);
    reported = why;
  }
}

/** Returns why the node waits, or null if it is a member. An empty node has no users, so this sends no login. */
async function ask(address: Address, tls: AccessOptions['tls']): Promise<string | null> {
  let text: string;
  try {
    const reply = await withClient(address, tls && { tls }, ATTEMPT_MS, (client) => client.command(...FOUND));
    text = reply.type === 'error' ? messageOf(reply.text) : '';
  } catch (error) {
    return toError(error).message;
  }
  if (text.startsWith(NOT_FOUNDING)) throw new EnvelopeError('REPLY', text);
  return text.startsWith(NOT_A_MEMBER) ? text.slice(NOT_A_MEMBER.length) : null;
}
