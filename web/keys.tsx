/** What is in the cluster? Buckets, keys by prefix, and one key's value, each a page at a time. */
import { formatMs } from '../src/display/figures.ts';
import type { KeyList, Table, ValuePage } from '../src/server/admin/console/views.ts';
import { bytesOf, useCall } from './api.ts';
import { Await, Grid, linkTo, Panel, usePages } from './parts.tsx';

/** @param params `key` begins with `=`, since the empty key is a key too. */
export function Keys({ params }: { params: URLSearchParams }) {
  const [prefix, pattern, key] = ['prefix', 'pattern', 'key'].map((name) => params.get(name) ?? '');
  const bucket = params.get('bucket') ?? 'default';
  const { value: buckets = [] } = useCall<string[]>('buckets', { bucket });
  const search = (event: Event): void => {
    event.preventDefault();
    const text = bytesOf(`${new FormData(event.currentTarget as HTMLFormElement).get('search')}`);
    // The listing starts in the folder that the pattern names before its first wildcard.
    const folder = /^[^*?[\\]*[:/]/.exec(text)?.[0] ?? '';
    location.hash = linkTo(
      'keys',
      /[*?[]/.test(text) ? { bucket, prefix: folder, pattern: text } : { bucket, prefix: text },
    );
  };
  return (
    <div class={key === '' ? 'browser' : 'browser has-key'}>
      <section class="panel" aria-label="Keys">
        <form class="search" onSubmit={search}>
          <select
            aria-label="Bucket"
            value={bucket}
            onChange={({ currentTarget }) => location.assign(linkTo('keys', { bucket: currentTarget.value }))}
          >
            {[...new Set([...buckets, bucket])].map((name) => (
              <option value={name}>{name}</option>
            ))}
          </select>
          <input
            name="search"
            aria-label="Prefix or pattern"
            placeholder="Prefix or pattern*"
            autocomplete="off"
            autocapitalize="none"
          />
          <button type="submit">Find</button>
        </form>
        <Listing
          key={JSON.stringify([bucket, prefix, pattern])}
          query={{ bucket, prefix, pattern }}
          chosen={key}
        />
      </section>
      {key === '' ? (
        <p class="panel empty">Choose a key to see its value.</p>
      ) : (
        <Value key={JSON.stringify([bucket, key])} bucket={bucket} id={key.slice(1)} />
      )}
    </div>
  );
}

function Listing({
  query,
  chosen,
}: {
  query: Record<'bucket' | 'prefix' | 'pattern', string>;
  chosen: string;
}) {
  const { from, pager } = usePages();
  const loaded = useCall<KeyList>('keys', { ...query, from });
  const { bucket, pattern } = query;
  return (
    <Await loaded={loaded}>
      {({ trail, entries, next }) => (
        <>
          <nav class="trail" aria-label="Prefix">
            <a href={linkTo('keys', { bucket })}>all keys</a>
            {trail.map(({ id, name }) => (
              <a class="data" href={linkTo('keys', { bucket, prefix: id })}>
                {name}
              </a>
            ))}
            {pattern && <span class="chip">matches only</span>}
          </nav>
          <ul class="entries">
            {entries.map(({ id, name, isFolder }) => (
              <li>
                <a
                  class={isFolder ? 'data folder' : 'data'}
                  aria-current={!isFolder && chosen === `=${id}`}
                  href={linkTo('keys', isFolder ? { ...query, prefix: id } : { ...query, key: `=${id}` })}
                >
                  {name || '(the empty key)'}
                </a>
              </li>
            ))}
          </ul>
          {entries.length === 0 && (
            <p class="empty">{next === null ? 'No keys here.' : 'No match so far.'}</p>
          )}
          {pager(next)}
        </>
      )}
    </Await>
  );
}

function Value({ bucket, id }: { bucket: string; id: string }) {
  const { from, pager } = usePages();
  const loaded = useCall<ValuePage>('value', { bucket, key: id, from });
  return (
    <div class="value">
      <Await loaded={loaded}>
        {({ name, type, summary, ttlMs, content, groups, next }) => (
          <>
            <section class="panel" aria-label="Value">
              <div class="panel-head">
                <h2 class="data">{name}</h2>
                <span class="chip">{type}</span>
                <div class="faint">
                  {summary && `${summary}, ${ttlMs < 0 ? 'no expiry' : `expires in ${formatMs(ttlMs)}`}`}
                </div>
              </div>
              {typeof content === 'string' ? <pre class="data">{content}</pre> : <DataGrid {...content} />}
              {pager(next)}
            </section>
            {groups && (
              <Panel title="Consumer groups" aside="lag: entries not yet delivered">
                <DataGrid {...groups} />
              </Panel>
            )}
          </>
        )}
      </Await>
    </div>
  );
}

function DataGrid({ titles, rows }: Table) {
  return (
    <Grid titles={titles} rows={rows.map((row) => row.map((cell) => <code class="data">{cell}</code>))} />
  );
}
