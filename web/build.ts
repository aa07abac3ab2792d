/** Builds the console's static files: the page with its libraries, and the manual. */
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const HERE = fileURLToPath(new URL('.', import.meta.url));
const DOCS = join(HERE, '..', 'docs');
const MODULES = join(HERE, '..', 'node_modules');
/** The bundle holds code of these packages, so it must come with their licences. */
const LICENCES = [
  'preact/LICENSE',
  'marked/LICENSE',
  'echarts/LICENSE',
  'echarts/NOTICE',
  'echarts/licenses/LICENSE-d3',
  'zrender/LICENSE',
];

/** The contents of each file, by its path. */
export async function buildSite(): Promise<Map<string, string>> {
  const { outputFiles } = await build({
    entryPoints: [
      { in: join(HERE, 'main.tsx'), out: 'console' },
      { in: join(HERE, 'style.css'), out: 'console' },
    ],
    outdir: HERE,
    write: false,
    bundle: true,
    minify: true,
    target: 'es2022',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    logLevel: 'silent',
  });
  const read = (...path: string[]): string => readFileSync(join(...path), 'utf8');
  const pages = readdirSync(DOCS, { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.md'),
  );
  return new Map([
    ['index.html', read(HERE, 'index.html')],
    ['licences.md', LICENCES.map((name) => `# ${name}\n\n${read(MODULES, name)}`).join('\n')],
    ...outputFiles.map(({ path, text }) => [basename(path), text] as const),
    ...pages.map((name) => [`manual/${name.replaceAll(sep, '/')}`, read(DOCS, name)] as const),
  ]);
}
