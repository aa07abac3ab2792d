/**
 * Renders a recorded run as one self-contained HTML file. Its content security policy forbids all fetches.
 *
 * The modules of the page need no bundler. Their top-level names are unique, so they are concatenated in dependency order,
 * without `import` and `export`.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { assert } from '../../src/base/assert.ts';
import { ROOT } from '../root.ts';
import type { RunRecord } from './record.ts';

const ENTRY = 'main.js';
/** A whole import statement of the forms that the page uses. */
const IMPORT = /^import \{[^}]*\} from '(\.[\w./]+)';\n/gm;
const EXPORT = /^export (?=(?:async )?(?:function|class|const|let) )/gm;

export function renderReport(record: RunRecord): string {
  const { seed, check } = record.header;
  const title = escapeText(`EnvelopeDB simulation, seed ${seed}: ${check === null ? 'held' : 'failed'}`);
  const data = escapeJson(JSON.stringify(record));
  let page = readPart('page.html');
  page = fill(page, '<title>', 'EnvelopeDB simulation', title);
  page = fill(page, '<style>', '', `\n${readPart('style.css')}`);
  page = fill(page, '<script id="record" type="application/json">', 'null', data);
  return fill(page, '<script type="module">', '', `\n${bundlePage()}`);
}

/** Replaces the content that follows a tag. */
function fill(page: string, tag: string, before: string, text: string): string {
  const at = page.indexOf(`${tag}${before}</`);
  assert(at !== -1, 'the page has a place for each part', { tag });
  const start = at + tag.length;
  return page.slice(0, start) + text + page.slice(start + before.length);
}

/** The page's script. */
export function bundlePage(): string {
  const done = new Set<string>();
  const texts: string[] = [];
  const add = (name: string): void => {
    if (done.has(name)) return;
    done.add(name);
    const text = readPart(name);
    for (const [, imported] of text.matchAll(IMPORT)) add(join(dirname(name), imported));
    texts.push(text.replaceAll(IMPORT, '').replaceAll(EXPORT, ''));
  };
  add(ENTRY);
  const script = texts.join('\n');
  assert(
    !/^(?:import|export) /m.test(script),
    'every import and export of the page has a form that is known',
  );
  assert(!/<\/script|<!--/i.test(script), 'the script does not end the element that it stands in');
  return script;
}

/** Escapes JSON for a script element, so that it cannot close the element or start a comment. */
function escapeJson(json: string): string {
  return json.replaceAll('<', '\\u003c').replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029');
}

function escapeText(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}

function readPart(name: string): string {
  return readFileSync(join(ROOT, 'sim', 'report', 'page', name), 'utf8');
}
