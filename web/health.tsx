/** Is the cluster healthy, and if not, what is to be done? */
import { useState } from 'preact/hooks';
import { backupHealth } from '../src/display/backup_health.ts';
import { formatBytes, formatCount, formatMs } from '../src/display/figures.ts';
import { followerHealth } from '../src/display/follower_health.ts';
import type { NodeView, Overview, ShardView } from '../src/server/admin/console/views.ts';
import { useCall } from './api.ts';
import { Pager } from './pager.tsx';
import { Await, Bar, Grid, manualLink, Panel } from './parts.tsx';

const REFRESH_MS = 2000;
const SHARD_ROWS = 16;
/** The worst first. */
const SHARD_STATES = ['no-leader', 'degraded', 'moving', 'sweeping', 'active', 'idle'];

export function Health() {
  const loaded = useCall<Overview>('overview', {}, REFRESH_MS);
  return (
    <Await loaded={loaded}>
      {(overview) => (
        <>
          {!loaded.error && <Verdict {...overview} />}
          <div class={loaded.error ? 'nodes stale' : 'nodes'}>
            {overview.nodes.map((node) => (
              <NodeCard key={node.id} node={node} overview={overview} />
            ))}
          </div>
          {overview.shards !== null && overview.shards.length > 0 && <Shards shards={overview.shards} />}
        </>
      )}
    </Await>
  );
}

function Verdict({ problems, work, nodes, leader, standby, commonPeerRevision, upgrade }: Overview) {
  const backupAgeMs = backupHealth(nodes.map(({ fields }) => [fields.backupState, fields.backupAgeMs])).ageMs;
  const followers = followerHealth(
    nodes.map(
      ({ fields }) =>
        (name) =>
          fields[name],
    ),
  );
  const up = nodes.filter(({ state }) => state === 'up');
  return (
    <section class={`verdict ${problems[0]?.severity ?? 'good'}`} aria-label="Problems">
      <h2>
        {problems.length === 0
          ? '✓ All is well'
          : `${problems.length} problem${problems.length > 1 ? 's' : ''}`}
      </h2>
      {standby === null ? (
        <p>
          {up.length} of {nodes.length} nodes answer{leader !== null && `, and node ${leader} leads`}. The
          common peer revision is {commonPeerRevision}
          {upgrade === 'complete' && ', and all run the same version'}.
        </p>
      ) : (
        <p>
          This is a read-only standby of {standby.source}. {up.length} of {nodes.length} nodes answer.
        </p>
      )}
      {backupAgeMs !== null && <p>The newest restorable moment is {formatMs(backupAgeMs)} old.</p>}
      {standby === null && followers.map(({ text, hasProblem }) => !hasProblem && <p>{text}</p>)}
      <ul>
        {problems.map(({ severity, text, link }) => (
          <li class={severity}>
            {text} <a href={manualLink(link)}>What to do</a>
          </li>
        ))}
        {work.map((text) => (
          <li class="busy">In progress. {text}.</li>
        ))}
      </ul>
    </section>
  );
}

function NodeCard({ node, overview }: { node: NodeView; overview: Overview }) {
  const { id, address, state, membership, version, peerRevision, fields } = node;
  const number = (name: string): number => Number(fields[name]);
  const isLeader = state === 'up' && id === overview.leader && overview.successor === null;
  const role = membership === 'learner' ? 'learner' : String(fields.standby_state ?? fields.role);
  const { standby } = overview;
  // Each node of a standby has its own console.
  const isBrief = standby !== null && id !== overview.self;
  const lag = ['lag', number('standby_lag_ms') < 0 ? 'unknown' : formatMs(number('standby_lag_ms'))];
  const committed = Math.max(...overview.nodes.map((other) => Number(other.fields.commit_index ?? 0)));
  const facts = [
    ['version', `${version}, peer revision ${peerRevision}`],
    ['up for', formatMs(1000 * number('uptime_seconds'))],
    standby ? lag : ['log', `term ${fields.term}, lag ${Math.max(0, committed - number('applied_index'))}`],
    ...(fields.standby_progress ? [['progress', fields.standby_progress]] : []),
    ...(standby?.keys == null ? [] : [['keys', formatCount(standby.keys)]]),
    ...(fields.shards ? [['shards', `${fields.shards_hosted}, leads ${fields.shards_led}`]] : []),
    ['memory', formatBytes(number('memory_bytes'))],
    ['clients', fields.clients],
    ['data', formatBytes(number('table_bytes') + number(standby ? 'unflushed_bytes' : 'log_bytes'))],
    [
      'disk',
      `${fields.disk}, a sync takes ${number('disk_wait_ms') < 1 ? 'under 1ms' : formatMs(number('disk_wait_ms'))}`,
    ],
    ['space', `${formatBytes(number('disk_free_bytes'))} free of ${formatBytes(number('disk_total_bytes'))}`],
  ];
  const isWell = (isBrief || fields.ready === 'yes') && (standby === null || role === 'following');
  const health = { down: 'bad', silent: 'warn', up: isWell ? '' : 'warn' }[state];
  return (
    <section class={`panel node ${health}`} aria-label={`node ${id}`}>
      <div class="panel-head">
        <h2>node {id}</h2>
        <span class={`chip ${isLeader ? 'leader' : health}`}>
          {isLeader
            ? '★ leader'
            : {
                up: overview.successor === null ? role : 'retired',
                down: 'unreachable',
                silent: 'no answer',
              }[state]}
        </span>
        <code class="faint">{address}</code>
      </div>
      {state === 'up' ? (
        <>
          <dl>
            {[...(fields.zone ? [['zone', fields.zone]] : []), ...(isBrief ? [lag] : facts)].map(
              ([name, value]) => (
                <>
                  <dt>{name}</dt>
                  <dd>{value}</dd>
                </>
              ),
            )}
          </dl>
          {!isBrief && <Bar share={1 - number('disk_free_bytes') / number('disk_total_bytes')} />}
        </>
      ) : (
        <p class="empty">
          Node {overview.self} hears nothing from this {membership}.
          {version !== null && ` It last ran ${version}, with peer revision ${peerRevision}.`}
        </p>
      )}
    </section>
  );
}

function Shards({ shards }: { shards: readonly ShardView[] }) {
  const [wanted, setPage] = useState(0);
  const sorted = shards.toSorted((a, b) => Math.min(4, rankOf(a)) - Math.min(4, rankOf(b)));
  const pages = Math.ceil(sorted.length / SHARD_ROWS);
  const page = Math.min(wanted, pages - 1);
  const legend = SHARD_STATES.map(
    (state) => [state, shards.filter((one) => one.state === state).length] as const,
  )
    .filter(([, count]) => count > 0)
    .map(([state, count]) => (
      <span class="legend">
        <i class={`cell ${state}`} /> {count} {state}
      </span>
    ));
  return (
    <Panel title={`${shards.length} shards`} aside={legend}>
      <div class={shards.length > 128 ? 'cells many' : 'cells'} aria-hidden="true">
        {shards.map(({ first, state, leader }) => (
          <i class={`cell ${state}`} title={`shard ${first}: ${state}, leader ${leader ?? 'none'}`} />
        ))}
      </div>
      {pages > 1 && (
        <Pager
          label={`Page ${page + 1} of ${pages}, the worst first`}
          onPrevious={page === 0 ? null : () => setPage(page - 1)}
          onNext={page === pages - 1 ? null : () => setPage(page + 1)}
        />
      )}
      <Grid
        titles={['Slots', 'State', 'Leader', 'Voters', 'Learners', 'Size in tables#']}
        rows={sorted.slice(page * SHARD_ROWS, (page + 1) * SHARD_ROWS).map((shard) => [
          <code>{`${shard.first}–${shard.end - 1}`}</code>,
          <span class="legend">
            <i class={`cell ${shard.state}`} /> {shard.state}
          </span>,
          shard.leader ?? 'none',
          shard.voters.join(', '),
          shard.learners.join(', '),
          formatBytes(shard.bytes),
        ])}
      />
    </Panel>
  );
}

function rankOf({ state }: ShardView): number {
  return SHARD_STATES.indexOf(state);
}
