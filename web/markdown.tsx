/**
 * Renders the manual's Markdown. `marked` only parses it, and its tokens become Preact nodes: the page's security policy
 * (trusted types) forbids turning a string into markup. HTML in the source is shown as text.
 */
import { Lexer, type MarkedToken, type Token } from 'marked';
import { type ComponentChildren, h } from 'preact';
import { Grid, manualLink } from './parts.tsx';

/** @param page The text's path in `docs`, against which links are resolved. */
export function renderMarkdown(text: string, page: string): ComponentChildren {
  return renderTokens(Lexer.lex(text), page);
}

function renderTokens(tokens: readonly Token[], page: string): ComponentChildren {
  // Only an extension of `marked` makes other tokens.
  return tokens.map((token) => renderToken(token as MarkedToken, page));
}

function renderToken(token: MarkedToken, page: string): ComponentChildren {
  const children = 'tokens' in token && token.tokens !== undefined ? renderTokens(token.tokens, page) : null;
  switch (token.type) {
    case 'heading':
      return h(`h${Math.min(6, token.depth + 1)}`, { id: `at-${anchorOf(token.text)}` }, children);
    case 'paragraph':
      return <p>{children}</p>;
    case 'blockquote':
      return <blockquote>{children}</blockquote>;
    case 'code':
      return <pre>{token.text}</pre>;
    case 'list': {
      const items = renderTokens(token.items, page);
      return token.ordered ? <ol start={Number(token.start)}>{items}</ol> : <ul>{items}</ul>;
    }
    case 'list_item':
      return <li>{children}</li>;
    case 'table':
      return (
        <Grid
          titles={token.header.map(({ text }) => text.replaceAll('`', ''))}
          rows={token.rows.map((row) => row.map((cell) => renderTokens(cell.tokens, page)))}
        />
      );
    case 'hr':
      return <hr />;
    case 'br':
      return <br />;
    case 'codespan':
      return <code>{token.text}</code>;
    case 'strong':
      return <b>{children}</b>;
    case 'em':
      return <i>{children}</i>;
    case 'link':
      return link(children, token.href, page);
    case 'text':
    case 'escape':
      return children ?? token.text;
    case 'image': // The console serves no pictures.
    case 'def':
    case 'space':
      return null;
    default:
      return token.raw;
  }
}

/** The anchor that GitHub gives a heading. */
function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');
}

/** Only the manual's pages are served, so a link to another file of the package stays text. */
function link(label: ComponentChildren, target: string, page: string): ComponentChildren {
  if (target.startsWith('https://'))
    return (
      <a href={target} rel="noreferrer">
        {label}
      </a>
    );
  // A bare address such as http://HOST:PORT is a link to `marked`, and `URL` would throw on it.
  if (/^\w+:/.test(target)) return label;
  const { pathname, hash } = new URL(target, `file:///docs/${page}`);
  const [, linked] = /^\/docs\/(.+\.md)$/.exec(pathname) ?? [];
  return linked === undefined ? label : <a href={manualLink(linked + hash)}>{label}</a>;
}
