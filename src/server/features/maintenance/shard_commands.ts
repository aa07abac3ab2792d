/**
 * The SHARD commands, MEMBER DRAIN, SHRINK and CANSTOP. Those that change something record the wish in the settings and answer at once. The
 * cluster then does the work, and SHARD STATUS shows what is left of it.
 */

import { formatSlots, SLOTS } from '../../../codec/slots.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { integerIn, isWord, printable } from '../../../protocol/arguments.ts';
import { errorReply, type Reply } from '../../../protocol/reply.ts';
import { MEMBERS_MAX, NODES_MAX } from '../../../raft/configuration.ts';
import { shardRows, shardStatus } from '../../cluster/placement/shard_status.ts';
import type { Task } from '../../cluster/shards/shard_calls.ts';
import type { Settings } from '../../cluster/shards/shard_settings.ts';
import { SHARDS_MAX } from '../../cluster/shards/shard_settings.ts';
import type { Shards } from '../../cluster/shards.ts';
import type { Handler, TaskHandler } from '../feature.ts';
import { formatFields } from '../fields.ts';
import { shrink } from './shrink.ts';
import type { StopCheck } from './stop_check.ts';

export interface ShardCommandParts {
  readonly shards: Shards;
  readonly stopCheck: StopCheck;
}

/** The changes to the settings, or why the command is refused. */
type Edit = (args: readonly Uint8Array[], settings: Settings, shards: Shards) => Partial<Settings> | string;

const NOT_SPLIT = 'the cluster has no shards: see SHARD SPLIT';
const SETTINGS = {
  REPLICAS: ['replicas', 1, MEMBERS_MAX - 1],
  'SPLIT-BYTES': ['splitBytes', 0, Number.MAX_SAFE_INTEGER],
  'DEAD-MS': ['deadMs', 0, Number.MAX_SAFE_INTEGER],
} as const;

export const SHARD_HANDLERS = {
  'shard|list': (_none, _client, { shards }): Reply => {
    const lines = shardRows(shards).map(({ shard, leader, voters, learners, bytes, state }) =>
      [
        shard.first,
        formatSlots(shard),
        leader ?? 'none',
        voters.join() || 'none',
        learners.join() || 'none',
        bytes,
        state,
      ].join(' '),
    );
    return { type: 'verbatim', text: lines.map((line) => `${line}\r\n`).join('') };
  },
} satisfies Record<string, Handler<ShardCommandParts>>;

export const SHARD_TASKS = {
  'shard|status': (_none, _client, { shards }, done) =>
    shards.calls.start(shards.settings.refresh(), (failure) =>
      done(
        failure === null
          ? { type: 'verbatim', text: formatFields(shardStatus(shards)) }
          : plainAnswer(failure),
      ),
    ),
  'shard|split': editing(split),
  'shard|move': editing(move),
  'shard|rebalance': editing((_none, _settings, { map }) =>
    map.isSplit ? { isRebalancing: true } : NOT_SPLIT,
  ),
  'shard|set': editing(set),
  'member|drain': editing(drain),
  'member|shrink': ([word], _client, { shards, stopCheck }, done) => {
    const count = integerIn(word, 1, NODES_MAX);
    if (count === null)
      done(errorReply(`'${printable(word)}' is not a number of members from 1 to ${NODES_MAX}`));
    else shards.calls.start(shrink(shards, stopCheck, count), (result) => done(plainAnswer(result)));
  },
  'member|canstop': ([word], _client, { shards, stopCheck }, done) => {
    const id = word === undefined ? shards.options.id : integerIn(word, 1, Number.MAX_SAFE_INTEGER);
    if (id === null) done(errorReply(`'${printable(word)}' is not the number of a node`));
    else shards.calls.start(stopCheck.run(id), (result) => done(plainAnswer(result)));
  },
} satisfies Record<string, TaskHandler<ShardCommandParts>>;

function editing(edit: Edit): TaskHandler<ShardCommandParts> {
  return (args, _client, { shards }, done) => {
    const copied = args.map((word) => word.slice());
    const change: Task<Result> = shards.settings.change((settings) => edit(copied, settings, shards));
    shards.calls.start(change, (result) => done(plainAnswer(result)));
  };
}

/** `INTO count`, `AT slot`, or a shard to halve. */
function split(
  [word, argument]: readonly Uint8Array[],
  settings: Settings,
  { map, first }: Shards,
): ReturnType<Edit> {
  const starts = plannedStarts(settings, map);
  let added: number[];
  if (argument === undefined) {
    const at = starts.indexOf(integerIn(word, 0, SLOTS) ?? -1);
    if (at < 0) return noSuchShard(word);
    const middle = (starts[at] + (starts[at + 1] ?? SLOTS)) >> 1;
    if (middle === starts[at]) return `shard ${middle} has only one slot`;
    added = [map.all[at]?.report?.middle ?? middle].map((slot) =>
      slot > starts[at] && slot < (starts[at + 1] ?? SLOTS) ? slot : middle,
    );
  } else if (isWord(word, 'AT')) {
    const slot = integerIn(argument, 1, SLOTS - 1);
    if (slot === null) return `'${printable(argument)}' is not a slot from 1 to ${SLOTS - 1}`;
    added = [slot];
  } else if (isWord(word, 'INTO')) {
    const count = integerIn(argument, 2, SHARDS_MAX);
    if (count === null) return `'${printable(argument)}' is not a number of shards from 2 to ${SHARDS_MAX}`;
    if (count < starts.length) return `there are ${starts.length} shards already, and shards never merge`;
    added = evenSplits(starts, count);
  } else return 'syntax error: SHARD SPLIT takes INTO count, AT slot, or a shard';
  if (new Set([...starts, ...added]).size > SHARDS_MAX)
    return `a cluster has at most ${SHARDS_MAX} shards (max shards)`;
  const replicas = settings.replicas || first.replica.raft.configuration.voters.length;
  return { splits: pendingSplits([...starts, ...added], map), replicas };
}

/** The first slots of all shards, once the pending splits are done. */
export function plannedStarts({ splits }: Settings, map: Shards['map']): number[] {
  return [...new Set([0, ...map.all.map(({ first }) => first), ...splits])].sort((a, b) => a - b);
}

/** The slots at which no shard begins yet. */
export function pendingSplits(starts: readonly number[], map: Shards['map']): number[] {
  return [...new Set(starts)]
    .filter((slot) => !map.isSplit || map.ofSlot(slot).first !== slot)
    .sort((a, b) => a - b);
}

/** The slots at which to split so that there are `count` shards, and the widest is as narrow as it can be. */
export function evenSplits(starts: readonly number[], count: number): number[] {
  const shards = starts.map((first, at) => ({ first, slots: (starts[at + 1] ?? SLOTS) - first, parts: 1 }));
  for (let total = shards.length; total < count; total++)
    shards.reduce((widest, one) => (one.slots / one.parts > widest.slots / widest.parts ? one : widest))
      .parts++;
  return shards.flatMap(({ first, slots, parts }) =>
    Array.from({ length: parts - 1 }, (_none, at) => first + Math.round(((at + 1) * slots) / parts)),
  );
}

/** `shard from to` */
function move(args: readonly Uint8Array[], settings: Settings, shards: Shards): ReturnType<Edit> {
  const [first, from, to] = args.map((word) => integerIn(word, 0, Number.MAX_SAFE_INTEGER) ?? -1);
  const row = shardRows(shards).find(({ shard }) => shard.first === first);
  if (row === undefined) return shards.map.isSplit ? noSuchShard(args[0]) : NOT_SPLIT;
  if (!row.voters.includes(from)) return `node ${printable(args[1])} has no replica of shard ${first}`;
  if (row.voters.includes(to)) return `node ${to} has a replica of shard ${first} already`;
  const nodes = shards.nodes();
  const target = nodes.find(({ id }) => id === to);
  if (target === undefined) return `there is no node ${printable(args[2])}`;
  if (target.health !== 'up' || settings.draining.includes(to))
    return `node ${to} is unreachable, or is being drained`;
  const zonesWith = (id: number): number =>
    new Set(
      nodes
        .filter((node) => node.id === id || (node.id !== from && row.voters.includes(node.id)))
        .map((node) => node.zone || node.id),
    ).size;
  if (zonesWith(to) < zonesWith(from)) return `shard ${first} has a replica in zone '${target.zone}' already`;
  return { moves: [...settings.moves.filter(({ shard }) => shard !== first), { shard: first, from, to }] };
}

function set([name, word]: readonly Uint8Array[], _settings: Settings, shards: Shards): ReturnType<Edit> {
  const found = Object.entries(SETTINGS).find(([known]) => printable(name).toUpperCase() === known);
  if (found === undefined) return `'${printable(name)}' is not REPLICAS, SPLIT-BYTES or DEAD-MS`;
  const [key, least, most] = found[1];
  const value = integerIn(word, least, most);
  if (value === null) return `'${printable(word)}' is not a whole number from ${least} to ${most}`;
  const { length } = shards.nodes();
  return key === 'replicas' && value > length ? `there are only ${length} nodes` : { [key]: value };
}

/** `node [CANCEL]` */
function drain([word, cancel]: readonly Uint8Array[], settings: Settings, shards: Shards): ReturnType<Edit> {
  const nodes = shards.nodes();
  const id = nodes.find((node) => node.id === integerIn(word, 1, Number.MAX_SAFE_INTEGER))?.id;
  if (!shards.map.isSplit) return `${NOT_SPLIT}. Without shards, MEMBER REMOVE is enough`;
  if (id === undefined) return `there is no node ${printable(word)}`;
  const others = settings.draining.filter((other) => other !== id);
  if (cancel !== undefined)
    return isWord(cancel, 'CANCEL') ? { draining: others, isRebalancing: true } : 'syntax error';
  const left = nodes.length - others.length - 1;
  if (left >= settings.replicas) return { draining: [...others, id] };
  return `only ${left} nodes would remain for ${settings.replicas} replicas of each shard: add a node, or lower SHARD SET REPLICAS`;
}

function noSuchShard(word: Uint8Array): string {
  return `there is no shard ${printable(word)}: a shard is named by its first slot, see SHARD LIST`;
}
