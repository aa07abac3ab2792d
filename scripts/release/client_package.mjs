// The package `envelopedb-client`: all that `envelopedb/client` imports, with the types of a built `dist`. Its one library,
// @bufbuild/protobuf, has 2 MB, so the package includes the part that it uses and depends on nothing.
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { buildSync } from 'esbuild';
import { ROOT, readManifest } from './tools.mjs';

const BUILT = join(ROOT, 'dist/src');
const LIBRARY = '@bufbuild/protobuf';
const LIBRARY_ROOT = join(ROOT, 'node_modules', LIBRARY);
/** The library ships no copy of the Apache license, which the compiler has too. */
const APACHE_LICENSE = join(ROOT, 'node_modules/typescript/LICENSE');
const SPECIFIER = /^((?:import|export)\b[^;'"]*?\bfrom |import |.*?\bimport\()(['"])(.*?)\2/gm;

/** Writes the package's files into a new folder. */
export function stageClient(folder) {
  const { metafile } = buildSync({
    absWorkingDir: ROOT,
    entryPoints: ['src/client/index.ts'],
    outfile: join(folder, 'index.js'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    // An error is named after its class.
    keepNames: true,
    preserveSymlinks: true,
    metafile: true,
  });
  const [{ inputs }] = Object.values(metafile.outputs);
  const included = Object.keys(inputs).filter((path) => path.includes('node_modules/'));
  writeFileSync(join(folder, 'NOTICE'), noticeFor(included));
  copyTypes(join(BUILT, 'client/index.d.ts'), join(folder, 'types'));
  cpSync(join(ROOT, 'clients/typescript/README.md'), join(folder, 'README.md'));
  cpSync(join(ROOT, 'LICENSE'), join(folder, 'LICENSE'));
  const { version, license, engines } = readManifest(ROOT);
  const types = './types/client/index.d.ts';
  const manifest = {
    name: 'envelopedb-client',
    version,
    description: 'The TypeScript driver for EnvelopeDB, a replicated key-value store',
    license: `(${license} AND ${readManifest(LIBRARY_ROOT).license.replace(/[()]/g, '')})`,
    type: 'module',
    engines,
    main: './index.js',
    types,
    exports: { '.': { types, default: './index.js' }, './package.json': './package.json' },
  };
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
}

/** Repeats the license headers of the included files, which bundling drops. */
function noticeFor(paths) {
  const headers = paths.map((path) => {
    if (!path.startsWith(`node_modules/${LIBRARY}/`))
      throw new Error(`the driver imports ${path}, but may use no library other than ${LIBRARY}`);
    const [comment] = /^(\/\/.*\n)*/.exec(readFileSync(join(ROOT, path), 'utf8'));
    return /^[\s\S]*?(limitations under the License|SUCH DAMAGE)\./.exec(comment)?.[0] ?? '';
  });
  const apache = readFileSync(APACHE_LICENSE, 'utf8');
  if (!/^\s*Apache License\s+Version 2\.0/.test(apache)) throw new Error(`${APACHE_LICENSE} is not Apache's`);
  const title = `This package includes parts of ${LIBRARY} ${readManifest(LIBRARY_ROOT).version}, under these terms.`;
  return [title, ...new Set(headers.filter(Boolean)), apache].join('\n\n');
}

/** Copies a file of declarations and all that it imports. Those of the library go to the folder `protobuf`. */
function copyTypes(file, folder) {
  const placeOf = (path) =>
    path.startsWith(LIBRARY_ROOT)
      ? join(folder, 'protobuf', relative(join(LIBRARY_ROOT, 'dist/esm'), path))
      : join(folder, relative(BUILT, path));
  const target = placeOf(file);
  if (existsSync(target)) return;
  const imported = [];
  const source = readFileSync(file, 'utf8');
  // No user sees the library's types, whose comments would be a fifth of the package.
  const kept = file.startsWith(LIBRARY_ROOT) ? source.replace(/^ *\/\*\*[\s\S]*?\*\/\n/gm, '') : source;
  const text = kept.replace(SPECIFIER, (whole, before, quote, name) => {
    if (name.startsWith('node:') || /^\s*(\*|\/)/.test(before)) return whole;
    const path = declarationsOf(name, file);
    imported.push(path);
    const moved = relative(dirname(target), placeOf(path)).replaceAll(sep, '/');
    return `${before}${quote}./${moved.replace(/\.d\.ts$/, '.js')}${quote}`;
  });
  mkdirSync(dirname(target), { recursive: true });
  writeFileSync(target, text);
  for (const path of imported) copyTypes(path, folder);
}

function declarationsOf(name, importer) {
  if (name.startsWith('.')) return join(dirname(importer), name.replace(/\.[jt]s$/, '.d.ts'));
  if (name.startsWith(LIBRARY))
    return join(LIBRARY_ROOT, 'dist/esm', name.slice(LIBRARY.length), 'index.d.ts');
  throw new Error(`${importer} imports ${name}, but the driver may use no library other than ${LIBRARY}`);
}
