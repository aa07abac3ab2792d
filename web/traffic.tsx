/** Who causes the load? Hot keys, big keys, slow commands and clients, of all nodes together. */
import type { ComponentChildren } from 'preact';
import { useContext, useState } from 'preact/hooks';
import { formatBytes, formatCount, formatMs, formatTime } from '../src/display/figures.ts';
import type { Gathered, NodeLists } from '../src/server/admin/console/views.ts';
import { linkTo } from './address.ts';
import { useCall } from './api.ts';
import { Await, Bar, Forbidden, Grid, Panel } from './parts.tsx';
import { User, useWordsForNone } from './user.ts';

const REFRESH_MS = 5000;
const FIRST_ROWS = 8;

export function Traffic() {
  return (
    <div class="lists">
      <List
        name="hot"
        title="Hot keys"
        note="rates a second, over about a minute"
        empty={useWordsForNone(
          'No key has been busy in the last minute.',
          'No key that you may read is among the busiest.',
        )}
        titles={['Key', 'Bucket', 'Slot#', 'Reads#', 'Writes#', '']}
        cells={(row, first) => [
          keyLink(row),
          row.bucket,
          row.slot,
          formatCount(row.reads),
          formatCount(row.writes),
          <Bar share={(row.reads + row.writes) / (first.reads + first.writes)} />,
        ]}
      />
      <List
        name="big"
        title="Big keys"
        note="found in the background"
        empty={useWordsForNone('None found yet.', 'No key that you may read is among the biggest so far.')}
        titles={['Key', 'Bucket', 'Type', 'Size#', '']}
        cells={(row, first) => [
          keyLink(row),
          row.bucket,
          row.type,
          formatBytes(row.bytes),
          <Bar share={row.bytes / first.bytes} />,
        ]}
      />
      <List
        name="slow"
        title="Slow commands"
        note="the latest first"
        empty="No command has been slow."
        titles={['Command', 'Took#', 'Time', 'Node#', 'Client']}
        cells={(row) => [
          <code class="data">{row.command}</code>,
          formatMs(row.tookMs),
          formatTime(row.atMs),
          row.node,
          row.client,
        ]}
      />
      <List
        name="clients"
        title="Clients"
        note="by their buffers, then the latest active"
        empty="No client is connected."
        titles={['Client', 'Node#', 'User', 'Last command', 'Idle#', 'Buffers#']}
        cells={({ node, fields }) => [
          <code class="data">{`${fields.addr} ${fields.name}`}</code>,
          node,
          fields.user,
          fields.cmd,
          formatMs(1000 * Number(fields.idle)),
          formatBytes(Number(fields['tot-mem'])),
        ]}
      />
    </div>
  );
}

function keyLink({ bucket, key }: NodeLists['hot' | 'big']) {
  return (
    <a
      class="row data"
      href={linkTo('keys', { bucket, prefix: /^.*[:/]/s.exec(key.id)?.[0] ?? '', key: `=${key.id}` })}
    >
      {key.name}
    </a>
  );
}

interface ListProps<Name extends keyof NodeLists> {
  readonly name: Name;
  readonly title: string;
  readonly note: string;
  readonly empty: string;
  readonly titles: readonly string[];
  readonly cells: (row: NodeLists[Name], first: NodeLists[Name]) => ComponentChildren[];
}

function List<Name extends keyof NodeLists>(props: ListProps<Name>) {
  return (
    <Panel title={props.title} aside={props.note}>
      {useContext(User)?.maySee.includes(props.name) ? <Gathering {...props} /> : <Forbidden />}
    </Panel>
  );
}

function Gathering<Name extends keyof NodeLists>({ name, empty, titles, cells }: ListProps<Name>) {
  const loaded = useCall<Gathered<NodeLists[Name]>>(name, {}, REFRESH_MS);
  const [showsAll, setShowsAll] = useState(false);
  const idOf = (row: NodeLists[keyof NodeLists], at: number): string =>
    'key' in row ? `${row.bucket} ${row.key.id}` : `${at}`;
  return (
    <Await loaded={loaded}>
      {({ rows, gaps }) => (
        <>
          {/* A list with gaps may be empty for that reason alone. */}
          {(rows.length > 0 || gaps.length === 0) && (
            <Grid
              titles={titles}
              rows={rows.slice(0, showsAll ? undefined : FIRST_ROWS).map((row) => cells(row, rows[0]))}
              ids={rows.map(idOf)}
              empty={empty}
            />
          )}
          {rows.length > FIRST_ROWS && (
            <div class="pager">
              <button type="button" onClick={() => setShowsAll(!showsAll)}>
                {showsAll ? 'Show fewer' : `Show ${rows.length - FIRST_ROWS} more`}
              </button>
            </div>
          )}
          {gaps.map((gap) => (
            <p class="notice warn">{gap}</p>
          ))}
        </>
      )}
    </Await>
  );
}
