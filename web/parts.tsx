/** The parts that several views share. */
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { linkTo } from './address.ts';
import type { Loaded } from './api.ts';
import { Rows } from './rows.tsx';

const SIGHT_PIXELS_MIN = 80;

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

/** Scrolls to an element if its top is out of sight when it appears, or when the link to it is clicked again. */
export function useReveal() {
  const element = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const reveal = (): void => {
      const top = element.current?.getBoundingClientRect().top ?? 0;
      const headerBottom = document.querySelector('header')?.getBoundingClientRect().bottom ?? 0;
      if (top < headerBottom || top > innerHeight - SIGHT_PIXELS_MIN) element.current?.scrollIntoView();
    };
    const onClick = ({ target }: Event): void => {
      if (target instanceof Element && target.closest('a.row[aria-current="true"]')) reveal();
    };
    reveal();
    addEventListener('click', onClick);
    return () => removeEventListener('click', onClick);
  }, []);
  return element;
}

export function Forbidden() {
  return <p class="empty">You may not see this.</p>;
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
  if (error?.isForbidden) return <Forbidden />;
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
  /** Identify the rows, so that the focus stays with one that moves. */
  ids?: readonly string[] | undefined;
  empty?: string;
}) {
  const { titles, rows, ids, empty = 'None.' } = props;
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  const classOf = (column: number): string => (titles[column]?.endsWith('#') ? 'number' : '');
  return (
    <Rows>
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
            {rows.map((row, at) => (
              <tr key={ids?.[at]}>
                {row.map((cell, column) => (
                  <td class={classOf(column)}>{cell}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Rows>
  );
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
