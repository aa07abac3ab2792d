/** Says what is wrong with a cluster: one sentence for each problem, with what to do and its place in the manual. */
import type { StandbyMember } from '../../../base/standby_nodes.ts';
import { backupHealth } from '../../../display/backup_health.ts';
import { formatBytes, formatMs } from '../../../display/figures.ts';
import { followerHealth, troubleOfStandbyNode } from '../../../display/follower_health.ts';
import type { NodeView, Overview, Problem } from './views.ts';

/** A node calls its disk slow only if the others are faster. The console also warns if all are slow, or there is only one. */
const SYNC_MS_MAX = 200;
const FREE_SHARE_MIN = 0.1;
const CLOCK_OFF_MS = 10_000;
const NAMED_SHARDS_MAX = 5;

const SICK_DISK = 'troubleshooting.md#a-disk-that-hangs-or-crawls';
const FULL_DISK = 'troubleshooting.md#a-full-disk';
const SHARDS = 'troubleshooting.md#shards';
const SLOW = 'troubleshooting.md#a-slow-cluster';
const EVENTS = 'troubleshooting.md#events';
const UPGRADE = 'operations.md#upgrade';
const BACKUP = 'troubleshooting.md#a-backup-that-falls-behind';
const FOLLOWER = 'troubleshooting.md#a-standby-or-change-stream-that-lags';

const BACKUP_TEXTS = {
  stale: 'The continuous backup has stopped or fallen behind. Look at its process and its store.',
  unrestorable:
    'The continuous backup has no complete base to restore from. Wait for its upload, or look at its process.',
  unheard:
    'The continuous backup has not reported since the nodes started. Start it, or run BACKUP FORGET if it is gone for good.',
} as const;

type Cluster = Pick<Overview, 'self' | 'leader' | 'standby' | 'successor' | 'upgrade' | 'nodes'>;

const bad = (text: string, link: string): Problem => ({ severity: 'bad', text, link });
const warn = (text: string, link: string): Problem => ({ severity: 'warn', text, link });

/** The worst come first. */
export function problemsOf(cluster: Cluster): Problem[] {
  const all = [
    ...clusterProblems(cluster),
    ...cluster.nodes.flatMap((node) => [...nodeProblems(node, cluster)]),
  ];
  return all.sort((a, b) => Number(b.severity === 'bad') - Number(a.severity === 'bad'));
}

function* clusterProblems({ self, leader, standby, successor, upgrade, nodes }: Cluster): Generator<Problem> {
  if (successor !== null) {
    yield bad(
      `This cluster has retired in favour of ${successor}, and serves no data. Stop it, or make it a standby.`,
      'standby.md#the-old-primary',
    );
    // Its backup and its followers have left it.
    return;
  }
  if (leader === null && standby === null)
    yield bad(
      `Node ${self} knows no leader. Start the missing voters, or check the network between them.`,
      'operations.md#when-a-majority-is-lost',
    );
  const own = nodes.find(({ id }) => id === self)?.fields ?? {};
  const [leaderless, degraded] = [own.shards_without_leader, own.shards_degraded].map(describeShards);
  if (leaderless !== null) yield bad(`${leaderless} no leader. Start the voters that are down.`, SHARDS);
  if (degraded !== null)
    yield warn(`${degraded} too few live replicas. Start or replace their nodes.`, SHARDS);
  const { problem } = backupHealth(nodes.map(({ fields }) => [fields.backupState, fields.backupAgeMs]));
  if (problem !== null) yield bad(BACKUP_TEXTS[problem], BACKUP);
  for (const { text, hasProblem } of followerHealth(
    nodes.map(
      ({ fields }) =>
        (name) =>
          fields[name],
    ),
  ))
    if (hasProblem) yield bad(text, FOLLOWER);
  if (upgrade === 'held')
    yield warn('An upgrade is held. Finish it with envelopedb member finish-upgrade, or go back.', UPGRADE);
  if (upgrade === 'incomplete')
    yield warn('An upgrade is not complete: the nodes run different versions. Upgrade the rest.', UPGRADE);
}

function describeShards(field: string | number | undefined): string | null {
  if (field === undefined || field === 'none') return null;
  const names = String(field).split(' ');
  if (names.length === 1) return `Shard ${names[0]} has`;
  return names.length > NAMED_SHARDS_MAX ? `${names.length} shards have` : `Shards ${names.join(', ')} have`;
}

function* nodeProblems({ id, address, state, fields }: NodeView, cluster: Cluster): Generator<Problem> {
  const node = `Node ${id}`;
  if (state === 'down')
    yield bad(`${node} at ${address} is unreachable. Start it, or check the network.`, EVENTS);
  if (state === 'silent' && cluster.standby === null)
    yield warn(`${node} is connected but does not answer. It is stalled or overloaded.`, SLOW);
  if (state !== 'up') return;
  const number = (name: string): number => Number(fields[name]);
  if (cluster.standby !== null && id !== cluster.self) {
    const lagMs = number('standby_lag_ms') < 0 ? null : number('standby_lag_ms');
    const trouble = troubleOfStandbyNode({ state: fields.standby_state as StandbyMember['state'], lagMs });
    if (trouble !== null)
      yield bad(`${node} at ${address} ${trouble}. Look at its console or its log.`, FOLLOWER);
    return;
  }
  const wait = formatMs(number('disk_wait_ms'));
  if (fields.disk === 'hung')
    yield bad(`${node} has a disk that hangs: a sync has waited for ${wait}. Look at the device.`, SICK_DISK);
  else if (fields.disk === 'slow' || number('disk_wait_ms') >= SYNC_MS_MAX)
    yield warn(`${node} has a slow disk: a sync takes ${wait}. Look at the device.`, SICK_DISK);
  if (fields.out_of_space !== 'no')
    yield bad(`${node} has a full disk. Delete data, or enlarge the disk.`, FULL_DISK);
  else if (number('disk_free_bytes') < FREE_SHARE_MIN * number('disk_total_bytes'))
    yield warn(
      `${node} has only ${formatBytes(number('disk_free_bytes'))} of disk left. Make space.`,
      FULL_DISK,
    );
  if (number('damaged_tables') > 0)
    yield bad(`${node} has damaged tables. Look at its disk.`, 'troubleshooting.md#damaged-tables');
  if (number('damaged_entries') > 0)
    yield bad(`${node} has a damaged log. Keep the other nodes running.`, 'troubleshooting.md#a-damaged-log');
  if (number('diverged_index') > 0)
    yield bad(
      `${node} has differed from node ${fields.diverged_with} at entry ${fields.diverged_index}. Keep all logs.`,
      'troubleshooting.md#replicas-that-differ',
    );
  if (Math.abs(number('clock_ahead_ms')) >= CLOCK_OFF_MS)
    yield warn(
      `${node} has a clock that is ${formatMs(Math.abs(number('clock_ahead_ms')))} off. Set it, if it is wrong.`,
      'consistency.md#expiry-and-clocks',
    );
  const reasons = String(fields.ready)
    .split(', ')
    .filter(
      (why) => why !== 'yes' && !why.startsWith('disk') && (why !== 'no leader' || cluster.leader !== null),
    )
    .filter((why) => why !== 'retired' || cluster.successor === null)
    // The sick disk is named above, and is the cause.
    .filter((why) => why !== 'catching up' || (fields.disk !== 'slow' && fields.disk !== 'hung'));
  if (reasons.length > 0)
    yield warn(
      `${node} is not ready: ${reasons.join(', ')}. Send clients elsewhere.`,
      'monitoring.md#health',
    );
  const cutOff = cluster.nodes.filter(
    (other) => other.state === 'up' && String(fields.unreachable).split(' ').includes(String(other.id)),
  );
  if (cutOff.length > 0)
    yield warn(
      `${node} cannot reach node ${cutOff.map((one) => one.id).join(', ')}. Check the network.`,
      EVENTS,
    );
}
