/**
 * The guided scenarios. Each is a list of steps with a sentence on what to watch. A step waits until its condition holds,
 * and then acts, so the sentences hold at any seed. If the visitor interferes, a step may never come.
 */
import type { Cluster } from './cluster.ts';

export interface Step {
  readonly text: string;
  /** The least time after the previous step. Default: 0. */
  readonly afterMs?: number;
  readonly when?: (cluster: Cluster, cast: Cast) => boolean;
  readonly act?: (cluster: Cluster, cast: Cast) => void;
}

/** The roles of the nodes, and the leader's term, at the story's first step. */
export interface Cast {
  readonly leader: number;
  readonly follower: number;
  readonly term: number;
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
export const PLANTED_BUG = 'reads-of-a-follower-unasked';
export const DEFAULT_SEED = '1';

const ELECTION: Story = {
  title: 'Election',
  intro: 'One node leads, and copies every write to the others. What if it dies?',
  steps: [
    {
      text: 'The leader is killed. Its heartbeats stop, and writes wait.',
      afterMs: 300,
      act: (cluster, { leader }) => cluster.apply({ kind: 'kill', node: leader }),
    },
    {
      text: 'A follower misses the heartbeats, and asks for votes in a new term.',
      when: (cluster, { term }) => cluster.highestTerm() > term,
    },
    {
      text: 'Two votes of three make it leader. New log entries get the colour of its term.',
      when: (cluster) => cluster.leader() !== null,
    },
    {
      text: 'The old leader restarts, as a follower.',
      afterMs: 500,
      act: (cluster, { leader }) => cluster.apply({ kind: 'start', node: leader }),
    },
    {
      text: 'It copies the entries that it missed.',
      when: (cluster, { leader }) => cluster.isCaughtUp(leader),
    },
  ],
};

const PARTITION: Story = {
  title: 'Partition',
  intro: 'A write counts only once a majority has it. What if the leader is left alone?',
  steps: [
    {
      text: 'The leader’s links are cut. It still takes your write, but cannot commit it: the entry stays dashed.',
      afterMs: 300,
      act: (cluster, { leader }) => {
        cluster.apply({ kind: 'isolate', node: leader });
        cluster.apply({ kind: 'type', node: leader, text: 'SET note lonely' });
      },
    },
    {
      text: 'The other two are a majority. They elect a leader and go on.',
      when: (cluster, { leader }) => (cluster.leader() ?? leader) !== leader,
    },
    {
      text: 'The links are mended.',
      afterMs: 900,
      act: (cluster, { leader }) => cluster.apply({ kind: 'rejoin', node: leader }),
    },
    {
      text: 'The new leader’s entries replace the dashed ones. No client was told OK for those, so nothing is lost.',
      when: (cluster, { leader }) => cluster.isCaughtUp(leader),
    },
  ],
};

const TORN_LOG: Story = {
  title: 'Torn log',
  intro: 'A disk does not write all bytes at once. What if the power fails half way?',
  steps: [
    {
      text: 'A follower is set to lose power during its next write.',
      afterMs: 200,
      act: (cluster, { follower }) => cluster.apply({ kind: 'tear', node: follower }),
    },
    {
      text: 'Only a part of the new entry reaches its disk. The other two nodes go on.',
      when: (cluster, { follower }) =>
        cluster.view(follower).replicas.some(({ entries }) => entries.at(-1)?.state === 'torn'),
    },
    {
      text: 'The follower restarts, and reads its log.',
      afterMs: 700,
      act: (cluster, { follower }) => cluster.apply({ kind: 'start', node: follower }),
    },
    {
      text: 'A checksum exposes the torn entry, which was never acknowledged. It is cut off.',
      when: (cluster, { follower }) => cluster.journal.hasLogged(follower, 'log-torn-tail-cut'),
    },
    {
      text: 'The leader sends the entry again, with all later ones.',
      when: (cluster, { follower }) => cluster.isCaughtUp(follower),
    },
  ],
};

const BIT_ROT: Story = {
  title: 'Bit rot',
  intro: 'Older data lies in sorted tables on disk. What if a bit changes there?',
  steps: [
    {
      text: 'One bit flips in a follower’s table, marked orange. The node does not know yet.',
      afterMs: 300,
      act: (cluster, { follower }) => cluster.apply({ kind: 'flip', node: follower }),
    },
    {
      text: 'Nodes keep rereading their tables. A checksum fails, and the table turns red: it is no longer used.',
      when: (cluster, { follower }) => cluster.journal.hasLogged(follower, 'table-damaged'),
    },
    {
      text: 'The node fetches those keys from a peer, and writes a new table. No client saw a wrong value.',
      when: (cluster, { follower }) => cluster.journal.hasLogged(follower, 'table-mended'),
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
      afterMs: 100,
      act: (cluster, { leader }) => cluster.apply({ kind: 'type', node: leader, text: 'SET door open' }),
    },
    {
      text: 'A follower is cut off, and misses your next write, which sets “door” to “locked”.',
      afterMs: 400,
      when: (cluster) => cluster.prompt.isAcknowledged,
      act: (cluster, { leader, follower }) => {
        cluster.apply({ kind: 'isolate', node: follower });
        cluster.apply({ kind: 'type', node: leader, text: 'SET door locked' });
      },
    },
    {
      text: 'You ask that follower for “door”.',
      afterMs: 150,
      when: (cluster) => cluster.prompt.isAcknowledged,
      act: (cluster, { follower }) => cluster.apply({ kind: 'type', node: follower, text: 'GET door' }),
    },
    {
      text: 'With the bug it answers “open”, and the checker objects. Without it, it refuses.',
      when: (cluster) => cluster.prompt.isIdle,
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
