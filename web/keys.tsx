/** What is in the cluster? Buckets, keys by prefix, and one key's value, each a page at a time. */
import { useContext, useEffect, useRef, useState } from 'preact/hooks';
import { formatBytes, formatMs, formatPercent } from '../src/display/figures.ts';
import type { CutCell, KeyList, Table, ValuePage } from '../src/server/admin/console/views.ts';
import { type Fields, go, linkHere, linkTo, useField } from './address.ts';
import { bytesOf, call, useCall } from './api.ts';
import { usePages } from './pager.tsx';
import { Await, Bar, Grid, Panel, useReveal } from './parts.tsx';
import { Rows } from './rows.tsx';
import { Series } from './series.tsx';
import { User, useWordsForNone } from './user.ts';

const WILDCARD = /[*?[]/;
const ESCAPED: Fields = { n: '\n', r: '\r', t: '\t' };

export function Keys({ fields }: { fields: Fields }) {
  const start = useCall<string>('start', {}, 'when-cheap');
  // A bucket that appears later must not replace the one in view.
  const first = useRef('');
  first.current ||= start.value ?? '';
  const bucket = fields.bucket ?? first.current;
  if (bucket) return <Browser bucket={bucket} fields={fields} />;
  return <Await loaded={start}>{() => <NoBucket />}</Await>;
}

/** Says why there is no bucket to start in. */
function NoBucket() {
  const maySee = useContext(User)?.maySee ?? [];
  const why = () => {
    if (!maySee.includes('otherBuckets'))
      return 'You may not use the default bucket, and lack the right +use to enter another.';
    if (!maySee.includes('bucketNames'))
      return 'You may not use the default bucket, and lack the right +list to find another.';
    return 'No bucket that you may use has keys.';
  };
  return <p class="panel empty">{why()}</p>;
}

/** @param fields `key` begins with `=`, since the empty key is a key too. `find` is what the user has typed. */
function Browser({ bucket, fields }: { bucket: string; fields: Fields }) {
  const { prefix = '', pattern = '', key = '', find = '' } = fields;
  const { value: buckets = [] } = useCall<string[]>('buckets', {}, 'when-cheap');
  const typed = useField(find);
  const searches = useRef(0);
  const search = async (event: Event): Promise<void> => {
    event.preventDefault();
    const [number, from] = [++searches.current, location.hash];
    const text = `${new FormData(event.currentTarget as HTMLFormElement).get('search')}`;
    const query = await queryOf(bucket, bytesOf(text));
    if (number === searches.current && from === location.hash)
      go(linkTo('keys', { bucket, ...query, find: text }));
  };
  return (
    <div class={key === '' ? 'browser' : 'browser has-key'}>
      <section class="panel" aria-label="Keys">
        <form class="search" onSubmit={search}>
          <select
            aria-label="Bucket"
            value={bucket}
            onChange={({ currentTarget }) => go(linkTo('keys', { bucket: currentTarget.value }))}
          >
            {[...new Set([...buckets, bucket])].map((name) => (
              <option key={name} value={name}>
                {name}
              </option>
            ))}
          </select>
          <input
            name="search"
            aria-label="Prefix or pattern"
            placeholder="Prefix or pattern*"
            autocomplete="off"
            autocapitalize="none"
            {...typed}
          />
          <button type="submit">Find</button>
        </form>
        <Listing query={{ bucket, prefix, pattern }} find={find} chosen={key} />
      </section>
      {key === '' ? (
        <p class="panel empty">Choose a key to see its value.</p>
      ) : (
        <Value
          key={JSON.stringify([bucket, key])}
          place={{ bucket, key: key.slice(1) }}
          zoom={fields.zoom ?? ''}
        />
      )}
    </div>
  );
}

/** A text with wildcards is still a prefix if it is quoted, or if a key begins with it, as `arr[0]` may. */
async function queryOf(bucket: string, text: string): Promise<Fields> {
  const [, quoted] = /^"(.*)"$/s.exec(text) ?? [];
  const decode = (_all: string, hex: string | undefined, sign: string): string =>
    hex === undefined ? (ESCAPED[sign] ?? sign) : String.fromCharCode(Number.parseInt(hex, 16));
  if (quoted !== undefined) return { prefix: quoted.replace(/\\(?:x([\da-fA-F]{2})|(.))/g, decode) };
  if (!WILDCARD.test(text)) return { prefix: text };
  const listed = await call<KeyList>('keys', { bucket, prefix: text }).catch(() => null);
  return listed?.entries.length === 0 ? patternQuery(text) : { prefix: text };
}

/** The listing starts in the folder that the pattern names before its first wildcard. */
function patternQuery(pattern: string): Fields {
  return { prefix: /^[^*?[\\]*[:/]/.exec(pattern)?.[0] ?? '', pattern };
}

function Listing({ query, find, chosen }: { query: Fields; find: string; chosen: string }) {
  const { from, pager } = usePages('page');
  const loaded = useCall<KeyList>('keys', { ...query, from }, 'when-cheap');
  const none = useWordsForNone('No keys here.', 'No keys here that you may read.');
  const { bucket, prefix, pattern } = query;
  // A link to another folder vanishes with its list, and passes the focus on to the new one.
  const box = useRef<HTMLDivElement>(null);
  const passesFocus = useRef(false);
  const onClick = (): void => {
    passesFocus.current = true;
  };
  useEffect(() => {
    if (loaded.value === undefined || !passesFocus.current) return;
    passesFocus.current = false;
    if (document.activeElement === document.body)
      (box.current?.querySelector<HTMLElement>('.row') ?? box.current?.querySelector('a'))?.focus();
  }, [loaded.value]);
  return (
    <div ref={box}>
      <nav class="trail" aria-label="Prefix">
        <a href={linkTo('keys', { bucket })}>all keys</a>
        {loaded.value?.trail.map(({ id, name }) => (
          <a class="data" href={linkTo('keys', { bucket, prefix: id })} onClick={onClick}>
            {name}
          </a>
        ))}
        {pattern && <span class="chip">matches only</span>}
        {!pattern && WILDCARD.test(prefix) && prefix === bytesOf(find) && (
          <a class="chip" href={linkTo('keys', { bucket, ...patternQuery(prefix), find })} onClick={onClick}>
            use as a pattern
          </a>
        )}
      </nav>
      {pager(loaded.value?.next)}
      <Await loaded={loaded}>
        {({ entries, next }) => (
          <Rows>
            <ul class="entries">
              {entries.map(({ id, name, isFolder }) => (
                <li key={id}>
                  {isFolder ? (
                    <a
                      class="row data folder"
                      href={linkTo('keys', { ...query, find, prefix: id })}
                      onClick={onClick}
                    >
                      {name}
                    </a>
                  ) : (
                    <a
                      class="row data"
                      aria-current={chosen === `=${id}`}
                      href={linkHere({ bucket, key: `=${id}`, valuePage: '', zoom: '' })}
                    >
                      {name}
                    </a>
                  )}
                </li>
              ))}
            </ul>
            {entries.length === 0 && <p class="empty">{next === null ? none : 'No match so far.'}</p>}
          </Rows>
        )}
      </Await>
    </div>
  );
}

function Value({ place, zoom }: { place: Fields; zoom: string }) {
  const { from, pager } = usePages('valuePage');
  const page = { ...place, from };
  const latest = useCall<ValuePage>('value', { ...page, zoom }, 'when-cheap');
  // A plot stays while another stretch of it loads, so that its buttons keep the focus.
  const kept = useRef({ from, loaded: latest });
  if (latest.value || latest.error || !kept.current.loaded.value?.plot || kept.current.from !== from)
    kept.current = { from, loaded: latest };
  const { loaded } = kept.current;
  const { value } = loaded;
  const element = useReveal();
  return (
    <div class="value" ref={element}>
      <section class="panel" aria-label="Value">
        {value && (
          <div class="panel-head">
            <h2 class="data">{value.name}</h2>
            <span class="chip">{value.type}</span>
            <div class="faint">
              {value.summary &&
                `${value.summary}, ${value.ttlMs < 0 ? 'no expiry' : `expires in ${formatMs(value.ttlMs)}`}`}
            </div>
          </div>
        )}
        {pager(value?.next)}
        {value?.plot && <Series plot={value.plot} zoom={zoom} />}
        {value?.fullness !== undefined && (
          <figure class="sketch">
            <Bar share={value.fullness} />
            <figcaption class="faint">{formatPercent(value.fullness)} full</figcaption>
          </figure>
        )}
        <Await loaded={loaded}>{({ content }) => <Content content={content} page={page} />}</Await>
      </section>
      {value?.info && (
        <Panel title="Settings">
          <Content content={value.info} page={page} />
        </Panel>
      )}
      {value?.groups && (
        <Panel title="Consumer groups" aside="lag: entries not yet delivered">
          <Content content={value.groups} page={page} />
        </Panel>
      )}
    </div>
  );
}

/** @param page The fields of the call that has returned the content. */
function Content({ content, page }: { content: Table | string; page: Fields }) {
  if (typeof content === 'string') return <pre class="data">{content}</pre>;
  const show = (cell: string | CutCell) =>
    typeof cell === 'string' ? <code class="data">{cell}</code> : <LongMember cell={cell} page={page} />;
  return <Grid titles={content.titles} rows={content.rows.map((row) => row.map(show))} />;
}

function LongMember({ cell: { text, bytes, member }, page }: { cell: CutCell; page: Fields }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" class="row whole" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        {isOpen ? 'Show less' : `Show all ${formatBytes(bytes)}`}
      </button>
      {isOpen ? <WholeMember key={member} place={{ ...page, member }} /> : <code class="data">{text}</code>}
    </>
  );
}

function WholeMember({ place }: { place: Fields }) {
  const { from, pager } = usePages();
  const loaded = useCall<ValuePage>('value', { ...place, memberFrom: from });
  return (
    <>
      {pager(loaded.value?.next)}
      <Await loaded={loaded}>{({ content }) => <Content content={content} page={place} />}</Await>
    </>
  );
}
