/** Shows a page of the manual. It reads only the Markdown that the manual uses, and makes elements of it, never markup. */
import { type ComponentChildren, h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Grid, manualLink } from './parts.tsx';

/** Fenced code, a heading, or lines up to the next empty one. */
const BLOCK = /^ *```.*\n([\s\S]*?)^ *```$|^(#+) (.*)$|(?:^.+\n?)+/gm;
const INLINE =
  /(`+)(.+?)\1(?!`)|(!?)\[((?:[^[\]]|\[[^\]]*\]\([^)]*\))*)\]\(([^)]+)\)|\*\*(.+?)\*\*|\*(\w[^*]*)\*/g;
const ITEM = /^(?:-|\d+\.) /m;

export function Manual({ page, at }: { page: string; at: string }) {
  const [text, setText] = useState('');
  useEffect(() => {
    let isOver = false;
    const missing = 'The manual has no such page.';
    const read = async (): Promise<string> => {
      const response = /^[\w/]+\.md$/.test(page) ? await fetch(`console/manual/${page}`) : null;
      return response?.ok ? await response.text() : missing;
    };
    void read()
      .catch(() => 'The node that serves this page does not answer.')
      .then((loaded) => isOver || setText(loaded));
    return () => {
      isOver = true;
    };
  }, [page]);
  useEffect(() => {
    (document.getElementById(`at-${at}`) ?? document.body).scrollIntoView();
  }, [text, at]);
  return (
    <article class="panel manual">{Array.from(text.matchAll(BLOCK), (match) => block(match, page))}</article>
  );
}

function block([all, code, level, heading]: RegExpMatchArray, page: string): ComponentChildren {
  if (code !== undefined) return <pre>{code}</pre>;
  if (heading !== undefined) {
    const id = `at-${heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-')}`;
    return h(`h${Math.min(6, level.length + 1)}`, { id }, inline(heading, page));
  }
  if (all.startsWith('|')) {
    const [titles, , ...rows] = all
      .trimEnd()
      .split('\n')
      .map((line) =>
        line
          .split(/(?<!\\)\|/)
          .slice(1, -1)
          .map((cell) => cell.trim().replaceAll('\\|', '|')),
      );
    return (
      <Grid
        titles={titles.map((title) => title.replaceAll('`', ''))}
        rows={rows.map((row) => row.map((cell) => inline(cell, page)))}
      />
    );
  }
  const [first, ...items] = all.split(ITEM);
  const start = Number.parseInt(all, 10);
  return [
    first && <p>{inline(first, page)}</p>,
    items.length > 0 &&
      h(
        start > 0 ? 'ol' : 'ul',
        start > 0 ? { start } : {},
        items.map((item) => <li>{inline(item, page)}</li>),
      ),
  ];
}

function inline(text: string, page: string): ComponentChildren[] {
  const parts: ComponentChildren[] = [];
  let end = 0;
  for (const match of text.matchAll(INLINE)) {
    const [all, , code, image, label, target, strong, stressed] = match;
    parts.push(text.slice(end, match.index));
    end = match.index + all.length;
    if (code !== undefined) parts.push(<code>{code}</code>);
    else if (strong !== undefined) parts.push(<b>{inline(strong, page)}</b>);
    else if (stressed !== undefined) parts.push(<i>{stressed}</i>);
    else if (image === '') parts.push(link(inline(label, page), target, page));
  }
  return [...parts, text.slice(end)];
}

/** Only the manual's pages are served, so a link to another file of the package stays text. */
function link(label: ComponentChildren, target: string, page: string): ComponentChildren {
  if (target.startsWith('https://'))
    return (
      <a href={target} rel="noreferrer">
        {label}
      </a>
    );
  const { pathname, hash } = new URL(target, `file:///docs/${page}`);
  const [, linked] = /^\/docs\/(.+\.md)$/.exec(pathname) ?? [];
  return linked === undefined ? label : <a href={manualLink(linked + hash)}>{label}</a>;
}
