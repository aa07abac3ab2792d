/** The parts that several views share. */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Loaded } from './api.ts';

/** The address of a view. The fragment holds all of its state, so links and the back button work. */
export function linkTo(view: string, fields: Readonly<Record<string, string>> = {}): string {
  const query = new URLSearchParams(Object.entries(fields).filter(([, value]) => value !== '')).toString();
  return `#${view}${query && `?${query}`}`;
}

/** @param place Such as `troubleshooting.md#shards`. */
export function manualLink(place: string): string {
  const [page, at = ''] = place.split('#');
  return linkTo('manual', { page, at });
}

export function Panel(props: { title: string; aside?: ComponentChildren; children: ComponentChildren }) {
  return (
    <section class="panel" aria-label={props.title}>
      <div class="panel-head">
        <h2>{props.title}</h2>
        <div class="faint">{props.aside}</div>
      </div>
      {props.children}
    </section>
  );
}

/** Shows the error of a call, its answer, or that it is on its way. */
export function Await<Value>({
  loaded,
  children,
}: {
  loaded: Loaded<Value>;
  children: (value: Value) => ComponentChildren;
}) {
  const { value, error } = loaded;
  return (
    <>
      {error && (
        <p class="notice bad" role="alert">
          {error.message}
        </p>
      )}
      {value === undefined ? !error && <p class="empty">Loading…</p> : children(value)}
    </>
  );
}

/** A title that ends in `#` heads a column of numbers. */
export function Grid(props: {
  titles: readonly string[];
  rows: readonly (readonly ComponentChildren[])[];
  empty?: string;
}) {
  const { titles, rows, empty = 'None.' } = props;
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  const classOf = (column: number): string => (titles[column]?.endsWith('#') ? 'number' : '');
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {titles.map((title, column) => (
              <th class={classOf(column)}>{title.replace(/#$/, '')}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr>
              {row.map((cell, column) => (
                <td class={classOf(column)}>{cell}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Pages follow cursors, so going back needs the earlier ones. */
export function usePages() {
  const [starts, setStarts] = useState(['']);
  const pager = (next: string | null) =>
    (next !== null || starts.length > 1) && (
      <div class="pager">
        <button type="button" disabled={starts.length === 1} onClick={() => setStarts(starts.slice(0, -1))}>
          ‹ Previous
        </button>
        <span class="faint">Page {starts.length}</span>
        <button type="button" disabled={next === null} onClick={() => setStarts([...starts, next ?? ''])}>
          Next ›
        </button>
      </div>
    );
  return { from: starts[starts.length - 1], pager };
}

export function Tabs(props: {
  label: string;
  current: string;
  links: readonly (readonly [text: string, href: string])[];
}) {
  return (
    <nav class="tabs" aria-label={props.label}>
      {props.links.map(([text, href]) => (
        <a href={href} aria-current={text === props.current}>
          {text}
        </a>
      ))}
    </nav>
  );
}

export function Bar({ share }: { share: number }) {
  return (
    <span class="meter">
      <i style={{ width: `${100 * (share || 0)}%` }} />
    </span>
  );
}
