/**
 * How a new node has a running group add it. The group may be without a leader, busy with another change, or still starting:
 * where waiting can help the node asks again, for a bounded time, and says what it waits for. Asking twice is safe: the group
 * knows the identity.
 */

import { networkInterfaces } from 'node:os';
import { type Address, formatAddress, isLoopback, parseAddress, storedAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import { Client } from '../client/client.ts';
import { isTransient, reasonOf } from '../client/error_reason.ts';
import type { ClientReply } from '../client/reply_reader.ts';
import type { AccessOptions } from '../client/seams.ts';
import { textOf } from '../tools/console/replies.ts';
import { postponeStop } from './stop_request.ts';

const PATIENCE_MS = 60_000;
const PAUSE_MS = 500;
/** The same reason is told again after this. */
const REMINDER_MS = 10_000;
/** A node that stands still does not close its connections; one that runs answers sooner. */
const ATTEMPT_MS = 15_000;

export interface JoinRequest {
  readonly identity: number;
  /** Any node of the group. */
  readonly via: Address;
  /** Where the others reach this node. */
  readonly self: Address;
  readonly access?: AccessOptions | undefined;
}

/** What the group has answered. */
export interface Membership {
  /** The number that the node was given. */
  readonly node: number;
  /** See `Hello` in `server/peer_protocol.ts`. */
  readonly cluster: number;
}

/** Why an attempt has failed that may succeed later. */
class NotYet extends Error {}

/** @throws EnvelopeError `JOIN` when the group refuses the node, or has not taken it in time. */
export async function askToJoin(request: JoinRequest): Promise<Membership> {
  const startedAtMs = performance.now();
  let told = '';
  let toldAtMs = 0;
  for (;;) {
    try {
      return await attempt(request);
    } catch (error) {
      if (!(error instanceof NotYet)) throw error;
      const nowMs = performance.now();
      const leftMs = startedAtMs + PATIENCE_MS - nowMs;
      if (leftMs <= 0) throw new EnvelopeError('JOIN', givenUp(error.message));
      if (error.message !== told || nowMs - toldAtMs >= REMINDER_MS) {
        told = error.message;
        toldAtMs = nowMs;
        const seconds = Math.ceil(leftMs / 1000);
        process.stderr.write(`envelopedb: waiting to join, for up to ${seconds} s more: ${told}\n`);
      }
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }
}

function givenUp(why: string): string {
  return (
    `the group has not added this node within ${PATIENCE_MS / 1000} s: ${why}. Look at the group with ` +
    'envelopedb member list, and name one of its members with --join'
  );
}

/** @throws NotYet; EnvelopeError when it is of no use to ask again. */
async function attempt({ identity, via, self, access }: JoinRequest): Promise<Membership> {
  const client = await Client.connect(via, access).catch(passes);
  const patience = setTimeout(() => client.close(), ATTEMPT_MS);
  try {
    const info = await client.command('INFO').catch(passes);
    if (info.type === 'error') throw refusal(info);
    const text = textOf(info);
    const cluster = Number(/^cluster:(\d+)\r?$/m.exec(text)?.[1]);
    if (!Number.isSafeInteger(cluster)) {
      throw new EnvelopeError('USAGE', `${formatAddress(via)} does not say to which cluster it belongs`);
    }
    assertReachable(self, /^leader_address:(.+?)\r?$/m.exec(text)?.[1] ?? '');
    const words = ['MEMBER', 'ADD', storedAddress(self), String(identity)];
    // A node that stopped without the answer could be a member and not know it.
    const reply = await postponeStop(client.command(...words)).catch(passes);
    if (reply.type !== 'integer') throw refusal(reply);
    return { node: reply.value, cluster };
  } finally {
    clearTimeout(patience);
    client.close();
  }
}

/**
 * A node on loopback is reached by those on its own machine alone. It would be taken, never hear of the group, and count.
 * @param leader Its address; anything else where none is known.
 * @throws EnvelopeError `USAGE`
 */
function assertReachable(self: Address, leader: string): void {
  const parsed = parseAddress(leader);
  if (!isLoopback(self.host) || !parsed.ok || isLoopback(parsed.value.host)) return;
  const own = Object.values(networkInterfaces()).flatMap((addresses = []) => addresses);
  if (own.some(({ address }) => address === parsed.value.host)) return;
  throw new EnvelopeError(
    'USAGE',
    `the nodes of the group are on other machines (${leader} leads) and cannot reach ${formatAddress(self)}: say with ` +
      '--host under which name or address they reach this one',
  );
}

/** No connection, or none any more. */
function passes(error: Error): never {
  if (error instanceof EnvelopeError && error.code === 'REPLY')
    throw refusal({ type: 'error', text: error.message });
  throw new NotYet(error.message);
}

function refusal(reply: ClientReply): Error {
  const why = reply.type === 'error' ? reply.text.replace(/^ERR /, '') : `a ${reply.type} reply`;
  if (reply.type === 'error' && (isTransient(reply.text) || reasonOf(reply.text) === 'membership-busy'))
    return new NotYet(why);
  return new EnvelopeError('JOIN', `the group does not add this node: ${why}`);
}
