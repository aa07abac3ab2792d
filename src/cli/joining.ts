/**
 * Asks a running group to add a new node. The group may be leaderless, still starting, or busy with another change. In those
 * cases the node retries for a bounded time and prints the reason. Retrying is safe, because the group recognises the
 * identity.
 */

import { networkInterfaces } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { type Address, formatAddress, isLoopback, parseAddress, storedAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import { Client } from '../client/client.ts';
import { isTransient, messageOf, reasonOf } from '../client/error_reason.ts';
import type { ClientReply } from '../client/reply_reader.ts';
import type { AccessOptions } from '../client/seams.ts';
import { textOf } from '../display/replies.ts';
import { postponeStop } from './stop_request.ts';

const TIMEOUT_MS = 60_000;
const PAUSE_MS = 500;
/** An unchanged reason is printed again at this interval. */
const REMINDER_MS = 10_000;
/** A hung node does not close its connections, so each attempt needs a timeout. */
const ATTEMPT_MS = 15_000;

export interface JoinRequest {
  readonly identity: number;
  /** Any node of the group. */
  readonly via: Address;
  /** The address at which peers reach this node. */
  readonly self: Address;
  readonly access?: AccessOptions | undefined;
}

export interface Membership {
  /** The id that the group assigned. */
  readonly node: number;
  /** The cluster id that peers compare when they connect. */
  readonly cluster: number;
}

class RetryableError extends Error {}

/** @throws EnvelopeError `JOIN` if the group refuses the node or does not add it in time. */
export async function askToJoin(request: JoinRequest): Promise<Membership> {
  const startedAtMs = performance.now();
  let reported = '';
  let reportedAtMs = 0;
  for (;;) {
    try {
      return await attempt(request);
    } catch (error) {
      if (!(error instanceof RetryableError)) throw error;
      const nowMs = performance.now();
      const leftMs = startedAtMs + TIMEOUT_MS - nowMs;
      if (leftMs <= 0) throw new EnvelopeError('JOIN', timeoutMessage(error.message));
      if (error.message !== reported || nowMs - reportedAtMs >= REMINDER_MS) {
        reported = error.message;
        reportedAtMs = nowMs;
        const seconds = Math.ceil(leftMs / 1000);
        process.stderr.write(`envelopedb: waiting to join, for up to ${seconds} s more: ${reported}\n`);
      }
      await pause(PAUSE_MS);
    }
  }
}

function timeoutMessage(why: string): string {
  return (
    `the group has not added this node within ${TIMEOUT_MS / 1000} s: ${why}. Look at the group with ` +
    'envelopedb member list, and name one of its members with --join'
  );
}

/** @throws RetryableError, or EnvelopeError if a retry cannot help. */
async function attempt({ identity, via, self, access }: JoinRequest): Promise<Membership> {
  using client = await Client.connect(via, access).catch(throwAsRetryable);
  using _timer = setTimeout(() => client.close(), ATTEMPT_MS);
  const info = await client.command('INFO').catch(throwAsRetryable);
  if (info.type === 'error') throw refusal(info);
  const text = textOf(info);
  const cluster = Number(/^cluster:(\d+)\r?$/m.exec(text)?.[1]);
  if (!Number.isSafeInteger(cluster)) {
    throw new EnvelopeError('USAGE', `${formatAddress(via)} does not say to which cluster it belongs`);
  }
  assertReachable(self, /^leader_address:(.+?)\r?$/m.exec(text)?.[1] ?? '');
  const words = ['MEMBER', 'ADD', storedAddress(self), String(identity)];
  // Delay any stop until the reply arrives. Otherwise the node could be a member without knowing it.
  const reply = await postponeStop(client.command(...words)).catch(throwAsRetryable);
  if (reply.type !== 'integer') throw refusal(reply);
  return { node: reply.value, cluster };
}

/**
 * Refuses a loopback address when the leader is on another machine. The group would add a member that it can never reach.
 * @param leader The leader's address. Any other text means that no leader is known.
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

/** Connection errors are retryable. An error reply, such as a refused login, is judged by its text. */
function throwAsRetryable(error: Error): never {
  if (error instanceof EnvelopeError && error.code === 'REPLY')
    throw refusal({ type: 'error', text: error.message });
  throw new RetryableError(error.message);
}

function refusal(reply: ClientReply): Error {
  const why = reply.type === 'error' ? messageOf(reply.text) : `a ${reply.type} reply`;
  if (reply.type === 'error' && (isTransient(reply.text) || reasonOf(reply.text) === 'membership-busy'))
    return new RetryableError(why);
  return new EnvelopeError('JOIN', `the group does not add this node: ${why}`);
}
