/** Why does a search not find a document? The indexes with their progress and skipped documents, and a query to try. */
import type {
  HitPage,
  IndexList,
  IndexPage,
  IndexSummary,
  KeyName,
} from '../src/server/admin/console/views.ts';
import { currentPlace, type Fields, go, linkHere, linkTo, useField } from './address.ts';
import { useCall } from './api.ts';
import { usePages } from './pager.tsx';
import { Await, Grid, Panel, useReveal } from './parts.tsx';
import { useWordsForNone } from './user.ts';

const REFRESH_MS = 5000;

type Place = Readonly<Record<'bucket' | 'index', string>>;
type Trial = Readonly<Record<'query' | 'sort' | 'vector', string>>;

const count = (value: number): string => value.toLocaleString('en');
const data = (text: string) => <code class="data">{text}</code>;

export function Search({ fields }: { fields: Fields }) {
  const place = { bucket: fields.bucket ?? 'default', index: fields.index ?? '' };
  return (
    <>
      <Indexes chosen={place} />
      {place.index !== '' && <Index key={JSON.stringify(place)} place={place} />}
    </>
  );
}

function Indexes({ chosen }: { chosen: Place }) {
  const { from, pager } = usePages('page');
  const { page = '' } = currentPlace().fields;
  const none = useWordsForNone(
    'No search indexes. FT.CREATE makes one.',
    'No search index that you may see.',
  );
  const loaded = useCall<IndexList>('indexes', { from }, REFRESH_MS);
  const rowOf = (one: IndexSummary) => [
    <a
      class="row data index"
      aria-current={one.bucket === chosen.bucket && one.id === chosen.index}
      href={linkTo('search', { bucket: one.bucket, index: one.id, page })}
    >
      {one.name}
    </a>,
    data(one.bucket),
    <Progress {...one} />,
    count(one.documents),
    one.skipped > 0 ? <span class="chip warn">{count(one.skipped)}</span> : '0',
  ];
  return (
    <Panel title="Indexes">
      {pager(loaded.value?.next)}
      <Await loaded={loaded}>
        {({ indexes }) => (
          <Grid
            titles={['Index', 'Bucket', 'State', 'Documents#', 'Skipped#']}
            rows={indexes.map(rowOf)}
            empty={none}
          />
        )}
      </Await>
    </Panel>
  );
}

function Progress({ isBuilding, scannedKeys, pendingVectors }: IndexSummary) {
  // A user who may read only some of the keys is not told how many were scanned.
  const notes = [
    isBuilding && scannedKeys > 0 && `${count(scannedKeys)} keys scanned`,
    pendingVectors > 0 && `${count(pendingVectors)} vectors pending`,
  ];
  return (
    <>
      <span class={isBuilding ? 'chip warn' : 'chip'}>{isBuilding ? 'building' : 'ready'}</span>{' '}
      <span class="faint">{notes.filter(Boolean).join(', ')}</span>
    </>
  );
}

function Index({ place }: { place: Place }) {
  const loaded = useCall<IndexPage>('index', place, REFRESH_MS);
  const { value } = loaded;
  const element = useReveal();
  return (
    <div class="index-page" ref={element}>
      <div class="value">
        <Await loaded={loaded}>
          {({ name, on, prefixes, filter, aliases, fields, skipped, skippedKeys }) => (
            <>
              <section class="panel" aria-label="Fields">
                <div class="panel-head">
                  <h2 class="data">{name}</h2>
                  <span class="chip">{on}</span>
                  <div class="faint">
                    {data(prefixes.map((prefix) => `${prefix}*`).join(', '))}
                    {filter && <> where {data(filter)}</>}
                    {aliases.length > 0 && <>, also named {data(aliases.join(', '))}</>}
                  </div>
                </div>
                <Grid
                  titles={['Field', 'Path', 'Type', 'Options']}
                  rows={fields.map((field) => [
                    data(field.name),
                    data(field.path),
                    field.type,
                    <div class="faint wraps">{field.options}</div>,
                  ])}
                />
              </section>
              <Panel
                title="Skipped documents"
                aside={skipped > skippedKeys.length && `the first ${skippedKeys.length} of ${count(skipped)}`}
              >
                <Grid
                  titles={['Key', 'Reason']}
                  rows={skippedKeys.map(({ key, why }) => [keyLink(place, key), data(why)])}
                />
              </Panel>
            </>
          )}
        </Await>
      </div>
      <Query place={place} fields={value?.fields ?? []} />
    </div>
  );
}

function Query({ place, fields }: { place: Place; fields: IndexPage['fields'] }) {
  const trial = trialOf((name) => currentPlace().fields[name]);
  const typed = { query: useField(trial.query), sort: useField(trial.sort), vector: useField(trial.vector) };
  const submit = (event: Event): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const { query, ...others } = trialOf((name) => form.get(name));
    go(linkHere({ query: query || '*', ...others, hitsPage: '' }));
  };
  const plain = { autocomplete: 'off', autocapitalize: 'none', spellcheck: false } as const;
  const vector = fields.find(({ type }) => type === 'VECTOR');
  return (
    <Panel title="Try a query" aside="as FT.SEARCH, dialect 2">
      <form class="query" onSubmit={submit}>
        <input
          name="query"
          aria-label="Query"
          placeholder="words @tag:{a} @number:[1 9]"
          {...plain}
          {...typed.query}
        />
        <select name="sort" aria-label="Order" {...typed.sort}>
          <option value="">by score</option>
          {fields
            .filter(({ type }) => type !== 'VECTOR')
            .flatMap(({ id, name }) => [
              <option value={`+${id}`}>{name} ↑</option>,
              <option value={`-${id}`}>{name} ↓</option>,
            ])}
        </select>
        <button type="submit" class="primary">
          Search
        </button>
        {vector && (
          <input
            name="vector"
            aria-label="Vector"
            placeholder={`The numbers of $vector, as in *=>[KNN 10 @${vector.name} $vector]`}
            {...plain}
            {...typed.vector}
          />
        )}
      </form>
      {trial.query !== '' && <Hits place={place} trial={trial} />}
    </Panel>
  );
}

function trialOf(read: (name: string) => unknown): Trial {
  const [query, sort, vector] = ['query', 'sort', 'vector'].map((name) => `${read(name) ?? ''}`);
  return { query, sort, vector };
}

function Hits({ place, trial }: { place: Place; trial: Trial }) {
  const { from, pager } = usePages('hitsPage');
  const loaded = useCall<HitPage>('query', { ...place, ...trial, from });
  const { value } = loaded;
  return (
    <>
      {pager(value && ('error' in value ? null : value.next))}
      <Await loaded={loaded}>
        {(page) =>
          'error' in page ? (
            <p class="notice bad" role="alert">
              {page.error}
            </p>
          ) : (
            <>
              <p class="faint" role="status">
                {count(page.total)} {page.total === 1 ? 'match' : 'matches'}
              </p>
              <ol class="hits">
                {page.hits.map(({ key, score, lines }) => (
                  <li>
                    <div class="toolbar">
                      {keyLink(place, key)}
                      <span class="faint">score {Number(score.toPrecision(4))}</span>
                    </div>
                    {data(lines.join('\n'))}
                  </li>
                ))}
              </ol>
            </>
          )
        }
      </Await>
    </>
  );
}

function keyLink({ bucket }: Place, { id, name }: KeyName) {
  return (
    <a class="row data" href={linkTo('keys', { bucket, key: `=${id}` })}>
      {name}
    </a>
  );
}
