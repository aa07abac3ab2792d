/**
 * The guided scenarios. Each is a list of steps with a sentence on what to watch, and a test of whether that has happened.
 * So the sentences hold at any seed, and whatever the visitor does. `storyteller.ts` follows them.
 */
import type { Action } from './actions.ts';
import type { Cluster } from './cluster.ts';
import type { TableView } from './node_view.ts';
import { PLANTED_BUG } from './planted_bug.ts';
import type { Exchange } from './prompt.ts';

export interface Step {
  readonly text: string;
  /** Replaces the text once the step has happened, if it can end in several ways. */
  readonly outcome?: (cluster: Cluster, cast: Cast) => string;
  /** The node that the story is about from this step on. Undefined leaves the choice to the script. */
  readonly subject?: (cluster: Cluster, cast: Cast) => number | undefined;
  /** The story's node is meant to be down or cut off while this step is awaited. */
  readonly isWithoutNode?: true;
  readonly hasHappened: (cluster: Cluster, cast: Cast) => boolean;
  /** Why the step can no longer happen, or null. */
  readonly turn?: (cluster: Cluster, cast: Cast) => string | null;
  /** How long after the previous step the script acts. Default: 0. */
  readonly afterMs?: number;
  /** The script's action, which waits for a healthy cluster. `leader` leads now. */
  readonly act?: (cast: Cast, leader: number) => Action;
  /** The script's action, if it suits any cluster. */
  readonly always?: (cast: Cast) => Action;
}

export interface Cast {
  /** The last leader before the first step, and the highest term then. */
  readonly leader: number;
  readonly term: number;
  /** The node that the story is about. It is a follower, unless a step names another. */
  node: number;
  /** The end of that leader's log at the first step. */
  lastIndex: number;
  /** The times of the first step and of the latest. */
  beganUs: number;
  previousUs: number;
}

export interface Story {
  readonly title: string;
  readonly intro: string;
  /** The planted bug that the story is about. */
  readonly bug?: string;
  readonly steps: readonly Step[];
}

/** Stories open here, when the cluster has a leader, a log and tables. */
export const OPENING_US = 4_000_000;
export const DEFAULT_SEED = '1';

const ELECTION: Story = {
  title: 'Election',
  intro: 'One node leads, and copies every write to the others. What if it dies?',
  steps: [
    {
      text: 'The leader is killed. Its heartbeats stop, and writes wait.',
      subject: (_cluster, { leader }) => leader,
      hasHappened: (cluster, { node }) => !cluster.isRunning(node),
      afterMs: 300,
      act: ({ leader }) => ({ kind: 'kill', node: leader }),
    },
    {
      text: 'A follower misses the heartbeats, and asks for votes in a new term.',
      isWithoutNode: true,
      hasHappened: (cluster, { term }) => cluster.highestTerm() > term,
    },
    {
      text: 'A majority of the votes makes a leader. New log entries get the colour of its term.',
      isWithoutNode: true,
      hasHappened: hasNewLeader,
      turn: (cluster, { node }) =>
        cluster.leader() === node ? 'The old leader was back in time to win the election itself.' : null,
    },
    {
      text: 'The old leader restarts, as a follower.',
      isWithoutNode: true,
      hasHappened: (cluster, { node }) => cluster.isRunning(node),
      afterMs: 500,
      always: ({ node }) => ({ kind: 'start', node }),
    },
    {
      text: 'It copies the entries that it missed.',
      hasHappened: (cluster, { node, term }) =>
        cluster.isCaughtUp(node) && (cluster.termAt(node, cluster.lastIndex(node)) ?? 0) > term,
    },
  ],
};

const PARTITION: Story = {
  title: 'Partition',
  intro: 'A write counts only once a majority has it. What if the leader is left alone?',
  steps: [
    {
      text: 'The leader’s links are cut.',
      subject: (_cluster, { leader }) => leader,
      hasHappened: (cluster, { node }) => cluster.isIsolated(node) && cluster.leader() === node,
      afterMs: 300,
      act: ({ leader }) => ({ kind: 'isolate', node: leader }),
    },
    {
      text: 'It still takes a write, but cannot commit it: the entry stays dashed.',
      isWithoutNode: true,
      hasHappened: (cluster, cast) =>
        lonelyWrite(cluster, cast) !== undefined &&
        cluster.termAt(cast.node, cast.lastIndex + 1) === cast.term,
      turn: (cluster, cast) => {
        if (cluster.shards > 1)
          return 'After a split, writes go to the shards’ logs, which this story does not follow.';
        if (cluster.leader() !== cast.node) return 'The leader lost its role before a write reached its log.';
        return mendedEarly(cluster, cast);
      },
      always: ({ node }) => ({ kind: 'type', node, text: 'SET note lonely' }),
    },
    {
      text: 'The others are a majority. They elect a leader and go on.',
      isWithoutNode: true,
      hasHappened: hasNewLeader,
      turn: mendedEarly,
    },
    {
      text: 'The links are mended.',
      isWithoutNode: true,
      hasHappened: (cluster, { node }) => cluster.members().every((peer) => !cluster.isCut(node, peer)),
      afterMs: 900,
      always: ({ node }) => ({ kind: 'rejoin', node }),
    },
    {
      text: 'The new leader’s entries replace the dashed ones.',
      hasHappened: (cluster, { node, term, lastIndex }) =>
        cluster.isCaughtUp(node) && (cluster.termAt(node, lastIndex + 1) ?? term) > term,
    },
    {
      text: 'You learn what became of your write.',
      hasHappened: (cluster, cast) => {
        const reply = lonelyWrite(cluster, cast)?.reply ?? null;
        return reply === 'OK' || (reply !== null && noteRead(cluster, cast) !== null);
      },
      outcome: (cluster, cast) => {
        if (lonelyWrite(cluster, cast)?.reply === 'OK')
          return 'Your write was retried under the new leader. You were told OK only after it had committed there.';
        return noteRead(cluster, cast) === '"lonely"'
          ? 'Your write got no OK, yet a read found it: an unknown outcome can go either way.'
          : 'Your write got no OK, and a read did not find it. Nothing acknowledged is lost.';
      },
      afterMs: 300,
      act: (_cast, leader) => ({ kind: 'type', node: leader, text: 'GET note' }),
    },
  ],
};

const TORN_LOG: Story = {
  title: 'Torn log',
  intro: 'A disk does not write all bytes at once. What if the power fails half way?',
  steps: [
    {
      text: 'A node is set to lose power during its next write.',
      subject: (cluster) => cluster.members().find((id) => cluster.view(id).willTear),
      hasHappened: (cluster, { node }) => cluster.view(node).willTear,
      afterMs: 200,
      act: ({ node }) => ({ kind: 'tear', node }),
    },
    {
      text: 'Only a part of the new entry reaches its disk.',
      hasHappened: (cluster, { node }) =>
        cluster.view(node).replicas.some(({ entries }) => entries.at(-1)?.state === 'torn'),
      turn: (cluster, { node }) =>
        cluster.isRunning(node) ? null : 'The node was killed before its next write, so nothing is torn.',
    },
    {
      text: 'The node restarts, and reads its log.',
      isWithoutNode: true,
      hasHappened: (cluster, { node }) => cluster.isRunning(node),
      afterMs: 700,
      always: ({ node }) => ({ kind: 'start', node }),
    },
    {
      text: 'A checksum exposes the torn entry, which this node never confirmed. It is cut off.',
      hasHappened: (cluster, cast) => hasLogged(cluster, cast, 'log-torn-tail-cut'),
      turn: (cluster, { node }) =>
        cluster.view(node).state === 'up' ? 'This start found no torn bytes in the log.' : null,
    },
    {
      text: 'The leader sends it the entries that it lacks.',
      hasHappened: (cluster, { node }) => cluster.leader() !== null && cluster.isCaughtUp(node),
    },
  ],
};

const BIT_ROT: Story = {
  title: 'Bit rot',
  intro: 'Older data lies in sorted tables on disk. What if a bit changes there?',
  steps: [
    {
      text: 'One bit flips in a node’s table, marked orange. The node does not know yet.',
      subject: (cluster) => cluster.members().find((id) => hasTable(cluster, id, 'flipped')),
      hasHappened: (cluster, { node }) => hasTable(cluster, node, 'flipped'),
      afterMs: 300,
      act: ({ node }) => ({ kind: 'flip', node }),
    },
    {
      text: 'Nodes keep rereading their tables. A checksum fails, and the table turns red: it is no longer used.',
      hasHappened: (cluster, cast) => hasLogged(cluster, cast, 'table-damaged'),
      turn: tableReplaced,
    },
    {
      text: 'The node fetches those keys from a peer, and writes a new table. No client saw a wrong value.',
      hasHappened: (cluster, cast) => hasLogged(cluster, cast, 'table-mended'),
      turn: (cluster, cast) =>
        hasLogged(cluster, cast, 'snapshot-installed') ? tableReplaced(cluster, cast) : null,
    },
  ],
};

const STALE_READ: Story = {
  title: 'Stale read',
  intro: 'A follower must ask the leader before it answers a read. A planted bug skips that.',
  bug: PLANTED_BUG,
  steps: [
    {
      text: 'You set “door” to “open”.',
      hasHappened: (cluster, cast) => typed(cluster, cast, /^SET door open$/i)?.reply === 'OK',
      afterMs: 100,
      act: (_cast, leader) => ({ kind: 'type', node: leader, text: 'SET door open' }),
    },
    {
      text: 'A follower is cut off.',
      subject: (cluster) => {
        const followers = cluster.members().filter((id) => id !== cluster.leader() && cluster.isRunning(id));
        return followers.find((id) => cluster.isIsolated(id)) ?? followers.at(-1);
      },
      hasHappened: (cluster, { node }) => cluster.isIsolated(node),
      afterMs: 300,
      act: ({ node }) => ({ kind: 'isolate', node }),
    },
    {
      text: 'It misses your next write, which sets “door” to “locked”.',
      isWithoutNode: true,
      hasHappened: (cluster, cast) => typed(cluster, cast, /^SET door locked$/i)?.reply === 'OK',
      turn: reconnectedEarly,
      act: (_cast, leader) => ({ kind: 'type', node: leader, text: 'SET door locked' }),
    },
    {
      text: 'You ask that follower for “door”.',
      isWithoutNode: true,
      hasHappened: (cluster, cast) => typed(cluster, cast, /^GET door$/i)?.node === cast.node,
      turn: reconnectedEarly,
      afterMs: 30,
      always: ({ node }) => ({ kind: 'type', node, text: 'GET door' }),
    },
    {
      text: 'With the bug it answers “open”, and the checker objects. Without it, it refuses.',
      isWithoutNode: true,
      hasHappened: (cluster, cast) => {
        const reply = doorRead(cluster, cast);
        if (cluster.hasBug) return reply === '"open"' && cluster.checker.violation() !== null;
        return reply?.startsWith('(error) CLUSTERDOWN') === true;
      },
      turn: (cluster, cast) => {
        const reply = doorRead(cluster, cast);
        return reply === null ? null : `After your actions the read ends differently: ${reply.slice(0, 80)}`;
      },
    },
  ],
};

const FREE_PLAY: Story = {
  title: 'Free play',
  intro:
    'Two clients write and read the keys x, y and z. Pick a node and break it with the buttons, or cut a link with its scissors. While a majority can talk, the cluster goes on. Whatever you do, no answer should be wrong.',
  steps: [],
};

export const STORIES = {
  election: ELECTION,
  partition: PARTITION,
  'torn-log': TORN_LOG,
  'bit-rot': BIT_ROT,
  'stale-read': STALE_READ,
  free: FREE_PLAY,
} as const;

export type StoryName = keyof typeof STORIES;

export const STORY_NAMES = Object.keys(STORIES) as StoryName[];

function hasNewLeader(cluster: Cluster, { node }: Cast): boolean {
  return (cluster.leader() ?? node) !== node;
}

function mendedEarly(cluster: Cluster, { node }: Cast): string | null {
  return cluster.isIsolated(node)
    ? null
    : 'You mended a link before the others had a new leader, so the old leader’s entries may commit after all.';
}

function reconnectedEarly(cluster: Cluster, { node }: Cast): string | null {
  return cluster.isIsolated(node) ? null : 'You reconnected the follower, so it gets the new value in time.';
}

function hasLogged(cluster: Cluster, { node, beganUs }: Cast, event: string): boolean {
  return cluster.journal.hasLogged(node, event, beganUs);
}

function hasTable(cluster: Cluster, node: number, state: TableView['state']): boolean {
  return cluster.view(node).tables.some((table) => table.state === state);
}

function tableReplaced(cluster: Cluster, { node }: Cast): string | null {
  return hasTable(cluster, node, 'flipped') || hasTable(cluster, node, 'damaged')
    ? null
    : 'The node has replaced that table as a whole, so nothing is left to repair.';
}

/** The last such command since the previous step. */
function typed(cluster: Cluster, { previousUs }: Cast, pattern: RegExp): Exchange | undefined {
  return cluster.prompt.exchanges.findLast(
    ({ atUs, command }) => atUs >= previousUs && pattern.test(command ?? ''),
  );
}

/** The write that the leader got after it was cut off. */
function lonelyWrite(cluster: Cluster, { node, beganUs }: Cast): Exchange | undefined {
  return cluster.prompt.exchanges.find(
    (one) => one.atUs >= beganUs && one.node === node && one.command === 'SET note lonely',
  );
}

/** Null until a read has returned a value or nil. */
function noteRead(cluster: Cluster, cast: Cast): string | null {
  const reply = typed(cluster, cast, /^GET note$/)?.reply ?? '';
  return /^("|\(nil\))/.test(reply) ? reply : null;
}

function doorRead(cluster: Cluster, { node, previousUs }: Cast): string | null {
  return (
    cluster.prompt.exchanges.find(
      (one) => one.atUs >= previousUs && one.node === node && /^GET door$/i.test(one.command ?? ''),
    )?.reply ?? null
  );
}
