/**
 * `envelopedb shard` and `envelopedb member drain`. A change is one command, which the cluster records and then executes by
 * itself. This process only watches, so it may end at any time.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { parseAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import type { AccessOptions } from '../client/seams.ts';
import { formatBytes } from '../display/figures.ts';
import {
  describeWork,
  parseShardList,
  parseShardStatus,
  type ShardStatus,
} from '../display/shard_replies.ts';
import { UsageError } from './args.ts';
import { ClusterLink } from './cluster_link.ts';
import { warnOfMissingClusterPorts } from './cluster_ports.ts';
import { given } from './given.ts';
import { Progress } from './progress.ts';
import { amountHint, formatAmount, parseAmount } from './units.ts';

export interface ShardOptions {
  /** host:port of any node of the cluster. */
  readonly node: string;
  readonly access?: AccessOptions;
  /** Whether to wait until the cluster has done the work. */
  readonly waits: boolean;
}

/** The arguments of each action. */
const FORMS: Readonly<Record<string, readonly [usage: string, pattern: RegExp]>> = {
  list: ['no argument', /^$/],
  status: ['no argument', /^$/],
  split: ['into COUNT, at SLOT, or a SHARD to halve', /^(into |at )?\d+$/i],
  move: ['SHARD FROM TO: a shard and the numbers of two nodes', /^\d+ \d+ \d+$/],
  rebalance: ['no argument', /^$/],
  set: ['replicas N, split-bytes BYTES, or dead-ms MS', /^(replicas|split-bytes|dead-ms) ./i],
};
const POLL_MS = 200;
const INTERRUPTED_STATUS = 130;
const CARRIES_ON = 'the cluster carries on; envelopedb shard status shows what is left';
const NOT_SPLIT = 'the cluster has no shards: one group holds all keys\n';

/** Returns the text to print. */
export async function runShard([action, ...args]: readonly string[], options: ShardOptions): Promise<string> {
  if (!Object.hasOwn(FORMS, action))
    throw new UsageError(`shard: unknown action '${action}'; there are: ${Object.keys(FORMS).join(', ')}`);
  const [usage, pattern] = FORMS[action];
  if (!pattern.test(args.join(' ')) || (action === 'set' && args.length !== 2))
    throw new UsageError(`shard ${action} takes ${usage}`);
  const words = action === 'set' ? settingOf(args) : args;
  return await withLink(options, async (link) => {
    if (action === 'list') return formatList(await link.ask('SHARD', 'LIST'));
    if (action === 'status') return formatStatus(await statusOf(link));
    const maySplit = action === 'split' || (words[0] === 'split-bytes' && words[1] !== '0');
    if (maySplit && !link.info.has('shards')) await warnOfFirstSplit(link);
    if (maySplit) await warnOfMissingClusterPorts(link);
    // A second halving would split again, and a second move would be refused.
    if (action === 'move' || (action === 'split' && words.length === 1))
      await link.askOnce('SHARD', action, ...words);
    else await link.ask('SHARD', action, ...words);
    if (action === 'set' && (words[0] !== 'replicas' || !link.info.has('shards')))
      return `${words[0]} is ${args[1]}\n`;
    if (!options.waits) return `recorded: ${CARRIES_ON}\n`;
    const status = await watch(link, ({ isSettled }) => isSettled);
    return action === 'move' ? await describeMove(link, words.map(Number)) : formatStatus(status);
  });
}

/** Returns the text to print. */
export async function runDrain(
  id: string,
  options: ShardOptions & { readonly cancels: boolean },
): Promise<string> {
  return await withLink(options, async (link) => {
    await link.ask('MEMBER', 'DRAIN', id, ...(options.cancels ? ['CANCEL'] : []));
    if (!options.waits) return `recorded: ${CARRIES_ON}\n`;
    if (options.cancels) {
      await watch(link, ({ isSettled }) => isSettled);
      return `node ${id} takes replicas again\n`;
    }
    await watch(link, ({ nodes, isSettled }) => {
      const node = nodes.find((one) => Number(one.id) === Number(id));
      if (node?.state === 'up') throw new EnvelopeError('REPLY', `the drain of node ${id} was cancelled`);
      // Only a settled cluster has reports of all shards, and no change of members in flight.
      return isSettled && (node?.replicas ?? 0) === 0;
    });
    return `node ${id} has no replicas; it can be removed with: envelopedb member remove ${id}\n`;
  });
}

async function withLink(
  { node, access }: ShardOptions,
  work: (link: ClusterLink) => Promise<string>,
): Promise<string> {
  using link = await ClusterLink.open(given('--node', parseAddress(node)), access);
  return await work(link);
}

/** Converts a value with a unit. */
function settingOf([word, text]: readonly string[]): string[] {
  const name = word.toLowerCase();
  const kind = name === 'split-bytes' ? 'BYTES' : name === 'dead-ms' ? 'MS' : 'N';
  const value = parseAmount(text, kind);
  if (value !== null) return [name, String(value)];
  throw new UsageError(`${name} takes a whole number, not '${text}'${amountHint(kind)}`);
}

async function statusOf(link: ClusterLink): Promise<ShardStatus> {
  return parseShardStatus(await link.ask('SHARD', 'STATUS'));
}

async function warnOfFirstSplit(link: ClusterLink): Promise<void> {
  process.stderr.write(
    'A split cannot be undone. For what clients will notice, see "What a split changes" in docs/consistency.md.\n',
  );
  const members = [...link.members];
  const infos = await Promise.all(members.map(([, address]) => link.infoOf(address)));
  for (const [at, [id]] of members.entries()) {
    const scripts = Number(infos[at]?.get('cross_slot_scripts'));
    if (scripts > 0)
      process.stderr.write(
        `warning: node ${id} has cross_slot_scripts:${scripts}. With shards, such scripts may be slower: give their keys one {tag}.\n`,
      );
  }
}

/** Polls and shows the status, until `isDone` accepts it. */
async function watch(link: ClusterLink, isDone: (status: ShardStatus) => boolean): Promise<ShardStatus> {
  const progress = new Progress(process.stderr);
  const onInterrupt = (): void => {
    progress.end();
    process.stderr.write(`envelopedb: interrupted: ${CARRIES_ON}\n`);
    process.exit(INTERRUPTED_STATUS);
  };
  process.on('SIGINT', onInterrupt);
  try {
    for (;;) {
      const status = await statusOf(link).catch((error: Error) => {
        throw new EnvelopeError('CONNECTION', `${error.message}. The change is recorded: ${CARRIES_ON}`);
      });
      if (isDone(status)) return status;
      progress.note(describeWork(status));
      await pause(POLL_MS);
    }
  } finally {
    process.off('SIGINT', onInterrupt);
    progress.end();
  }
}

/** The cluster gives a move up if its target dies or is drained. */
async function describeMove(link: ClusterLink, [first, from, to]: readonly number[]): Promise<string> {
  const listed = parseShardList(await link.ask('SHARD', 'LIST')).find(({ shard }) => Number(shard) === first);
  const voters = listed?.voters.split(',').map(Number) ?? [];
  if (voters.includes(to) && !voters.includes(from))
    return `shard ${first} has moved from node ${from} to node ${to}\n`;
  throw new EnvelopeError('REPLY', `the move was given up or undone: shard ${first} is on nodes ${voters}`);
}

function formatList(text: string): string {
  const rows = parseShardList(text).map(({ shard, slots, leader, voters, learners, bytes, state }) => [
    ...[shard, slots, leader, voters, learners],
    String(bytes),
    state,
  ]);
  if (rows.length === 0) return NOT_SPLIT;
  return formatTable([['SHARD', 'SLOTS', 'LEADER', 'VOTERS', 'LEARNERS', 'BYTES', 'STATE'], ...rows]);
}

function formatStatus(status: ShardStatus): string {
  const { shards, replicas, splitBytes, deadMs, splitsLeft, nodes } = status;
  const settings =
    `split-bytes ${splitBytes === 0 ? 'off' : formatBytes(splitBytes)}, ` +
    `dead-ms ${deadMs === 0 ? 'off' : formatAmount(deadMs, 'MS')}\n`;
  if (shards + splitsLeft === 0) return NOT_SPLIT + settings;
  const rows = nodes.map((node) =>
    [node.id, node.state, node.replicas, node.leaders, node.zone || '-'].map(String),
  );
  const table = formatTable([['NODE', 'STATE', 'REPLICAS', 'LEADERS', 'ZONE'], ...rows]);
  return `${shards} shards, ${describeWork(status)}\nreplicas ${replicas}, ${settings}${table}`;
}

function formatTable(rows: readonly (readonly string[])[]): string {
  const widths = rows[0].map((_title, at) => Math.max(...rows.map((row) => row[at].length)));
  const lines = rows.map((row) => row.map((cell, at) => cell.padEnd(widths[at])).join('  '));
  return lines.map((line) => `${line.trimEnd()}\n`).join('');
}
