/** `envelopedb member can-stop`: tells by its exit status whether a node may be stopped now. */
import { setTimeout as pause } from 'node:timers/promises';
import { type Address, parseAddress } from '../base/address.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import { isTransient, messageOf } from '../client/error_reason.ts';
import type { AccessOptions } from '../client/seams.ts';
import { infoFieldsOf, textOf } from '../display/replies.ts';
import { given } from './given.ts';
import { Progress } from './progress.ts';
import { withClient } from './with_client.ts';

export interface CanStopOptions {
  /** host:port of any node of the cluster. */
  readonly node: string;
  readonly access?: AccessOptions;
  /** How long to wait for a yes. */
  readonly waitMs: number;
}

const MUST_NOT_STOP_STATUS = 3;
const POLL_MS = 200;
const REPLY_MS = 15_000;

/** @param id Null for the node that is asked. */
export async function runCanStop(id: string | null, { node, access, waitMs }: CanStopOptions): Promise<void> {
  const address = given('--node', parseAddress(node));
  const deadlineMs = performance.now() + waitMs;
  const progress = new Progress(process.stderr);
  let objection = await objectionTo(id, address, access);
  while (objection !== null && performance.now() < deadlineMs) {
    progress.note(objection);
    await pause(POLL_MS);
    objection = await objectionTo(id, address, access).catch((error) => toError(error).message);
  }
  progress.end();
  process.stdout.write(`${objection ?? `${id === null ? node : `node ${id}`} may be stopped`}\n`);
  if (objection !== null) process.exitCode = MUST_NOT_STOP_STATUS;
}

/** Returns null if the node may be stopped. Throws if the question cannot be asked. */
async function objectionTo(
  id: string | null,
  address: Address,
  access?: AccessOptions,
): Promise<string | null> {
  const words = ['MEMBER', 'CANSTOP', ...(id === null ? [] : [id])];
  const reply = await withClient(address, access, REPLY_MS, (client) => client.command(...words));
  if (reply.type !== 'error') return null;
  // No node of a standby depends on another.
  const info = await withClient(address, access, REPLY_MS, (client) => client.command('INFO', 'envelopedb'));
  if (infoFieldsOf(textOf(info)).get('role') === 'standby') return null;
  const why = messageOf(reply.text);
  if (why.includes('must not be stopped')) return why;
  if (isTransient(reply.text)) return `no node may be stopped now: ${why}`;
  throw new EnvelopeError('REPLY', why);
}
