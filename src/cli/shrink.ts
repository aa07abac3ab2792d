/** `envelopedb member shrink COUNT`: repeats `MEMBER SHRINK`, which takes one step at a time, and shows its progress. */
import { setTimeout as pause } from 'node:timers/promises';
import { type Address, parseAddress } from '../base/address.ts';
import { counted } from '../base/counted.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import { isDenied } from '../client/error_reason.ts';
import type { AccessOptions } from '../client/seams.ts';
import { NODES_MAX } from '../raft/configuration.ts';
import { placeMembers, podPatternOf } from '../server/cluster/placement/size_limit.ts';
import { UsageError } from './args.ts';
import { ClusterLink } from './cluster_link.ts';
import { given } from './given.ts';
import { Progress } from './progress.ts';

export interface ShrinkOptions {
  /** host:port of any node of the cluster. */
  readonly node: string;
  readonly access?: AccessOptions | undefined;
  /** How long it may take in all. With 0, a refusal is final, and a drain may take any time. */
  readonly waitMs?: number | undefined;
}

const REFUSED_STATUS = 3;
const POLL_MS = 100;
/** Longer than an election. */
const LEADERLESS_MS = 3000;
const REFUSAL = 'the cluster must not shrink';

/** Returns the text to print. */
export async function runShrink(word: string, { node, access, waitMs = 0 }: ShrinkOptions): Promise<string> {
  const count = Number(word);
  if (!/^\d+$/.test(word) || count < 1 || count > NODES_MAX)
    throw new UsageError(`member shrink takes a number of members from 1 to ${NODES_MAX}, not '${word}'`);
  const address = given('--node', parseAddress(node));
  const progress = new Progress(process.stderr);
  const deadlineMs = performance.now() + (waitMs || Number.POSITIVE_INFINITY);
  let link: ClusterLink | null = null;
  try {
    link = await connect(address, access, waitMs, progress);
    if (await isLeaderlessWithin(link, count))
      return 'the cluster has no leader, and no node knows of a member to remove: nothing was changed\n';
    for (; ; await pause(POLL_MS)) {
      const state = await step(link, count);
      if (state === 'OK') return `the cluster has at most ${counted(count, 'member')}\n`;
      const isLate = performance.now() >= deadlineMs;
      if (state.startsWith(REFUSAL) && (isLate || waitMs === 0)) {
        process.exitCode = REFUSED_STATUS;
        return `${state}\n`;
      }
      if (isLate)
        throw new EnvelopeError(
          'REPLY',
          `not done in time: ${state}. Run it again to go on, or with the earlier count to undo it`,
        );
      progress.note(state);
    }
  } finally {
    progress.end();
    link?.close();
  }
}

async function connect(
  address: Address,
  access: AccessOptions | undefined,
  waitMs: number,
  progress: Progress,
): Promise<ClusterLink> {
  for (const deadlineMs = performance.now() + waitMs; ; await pause(POLL_MS)) {
    try {
      return await ClusterLink.open(address, access);
    } catch (error) {
      const { message } = toError(error);
      if (isDenied(message) || performance.now() >= deadlineMs) throw error;
      progress.note(message);
    }
  }
}

/** The hook must not block the upgrade that would repair a cluster. Without a leader, the nodes' own views are all there is. */
async function isLeaderlessWithin(link: ClusterLink, count: number): Promise<boolean> {
  const hasNothingToRemove = (info: ReadonlyMap<string, string>): boolean => {
    const listed = [...(info.get('addresses') ?? '').matchAll(/(\d+)=(\S+)/g)];
    const members = listed.map(([, id, address]) => ({ id: Number(id), address, identity: 0 }));
    const placed = placeMembers(members, podPatternOf(members, []));
    return info.get('leader') === 'none' && placed.length > 0 && placed.every(({ place }) => place < count);
  };
  let infos = [link.info];
  for (
    const endMs = performance.now() + LEADERLESS_MS;
    infos.length > 0 && infos.every(hasNothingToRemove);
  ) {
    if (performance.now() >= endMs) return true;
    await pause(POLL_MS);
    infos = (await Promise.all([...link.members.values()].map((one) => link.infoOf(one)))).filter(
      (info) => info !== null,
    );
  }
  return false;
}

/** Returns `OK`, the work in progress, or a refusal. */
async function step(link: ClusterLink, count: number): Promise<string> {
  try {
    return await link.ask('MEMBER', 'SHRINK', String(count));
  } catch (error) {
    const { message } = toError(error);
    if (message.startsWith(REFUSAL)) return message;
    throw error;
  }
}
