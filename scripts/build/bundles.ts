/**
 * Bundles the sources and their libraries. All entry points share the bundles, so each module exists once and a class is the same
 * class everywhere. Names and lines stay readable, since stack traces show them: a comment names each module's source.
 */
import { readFileSync } from 'node:fs';
import { join, posix, relative, sep } from 'node:path';
import { type ChunkingContext, type OutputChunk, type Plugin, rolldown } from 'rolldown';
import { licencesOf } from '../../sim/licences_of.ts';
import { ROOT } from '../../sim/root.ts';
import { bindConstants } from './bind_constants.ts';
import { LAZY_LIBRARIES } from './lazy_libraries.ts';

/** These run when they are loaded, so no other module may share their files. */
const PROGRAMS = [
  'src/cli/main',
  'src/cli/dispatch',
  'src/cli/cluster_node',
  'src/threads/run_writer_thread',
  'src/threads/lua_thread',
  'src/threads/vector_thread',
  'sim/cli/main',
  'sim/cli/worker',
];
/** Each keeps its path in `dist`. A file that is loaded by a computed name must be among them. */
const ENTRIES = [
  ...PROGRAMS,
  'src/index',
  'src/client/index',
  'src/embedded/level/index',
  'src/cli/time_libraries',
  'src/marks',
  'sim/index',
  'sim/property/index',
  'sim/cli/lab_tests',
];

/**
 * What must start quickly, with the modules that it begins at. Modules that the same of these uses need share a bundle. Every
 * other module is loaded with the first `import()` that needs it.
 */
const USES = {
  main: ['src/cli/main', 'src/cli/cluster_node'],
  cli: ['src/cli/dispatch', 'src/cli/console_commands', 'src/tools/console/prompt/run_cli'],
  node: ['src/cli/dispatch', 'src/cli/node_commands', 'src/cli/config', 'src/cli/node'],
  store: ['src/index'],
  driver: ['src/client/index'],
  thread: ['src/threads/run_writer_thread', 'src/threads/lua_thread', 'src/threads/vector_thread'],
};

/** Only commands that need a clone load these. */
const CLONE_ONLY =
  /^esbuild$|[/\\]sim[/\\](playground[/\\]build|cli[/\\](model|explore|recoveries|mutants|weigh))\.ts$/;
/** The Kafka client imports these packages only for a schema registry, which we do not use. */
const UNUSED = /^(ajv|avsc)\b/;

/** The text of each file by its path in `dist`, the entry points last. */
export async function buildBundles(): Promise<Map<string, string>> {
  const { peerDependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  await using build = await rolldown({
    cwd: ROOT,
    input: Object.fromEntries(ENTRIES.map((name) => [name, `${name}.ts`])),
    platform: 'node',
    external: [...Object.keys(peerDependencies).filter((name) => name !== 'fast-check'), CLONE_ONLY, UNUSED],
    resolve: {
      // ES modules let the bundler drop what we do not use.
      mainFields: ['module', 'main'],
      conditionNames: ['module', 'import', 'node', 'default'],
      // This entry point has its WebAssembly inside.
      alias: { '@platformatic/wasm-utils$': '@platformatic/wasm-utils/bundled' },
    },
    preserveEntrySignatures: 'allow-extension',
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    plugins: [USERS_FAST_CHECK, WITHOUT_MARKS, OWN_URLS, PLAIN_REQUIRE, LAZY_LIBRARIES],
  });
  const { output } = await build.generate({
    format: 'esm',
    chunkFileNames: (chunk) => `bundles/${chunk.moduleIds.some(isOfLab) ? 'lab-' : ''}[name]-[hash].js`,
    codeSplitting: {
      includeDependenciesRecursively: false,
      groups: [{ name: bundleNamer(), debugName: 'uses' }],
    },
    comments: false,
    // V8 keeps a text with any other character in two bytes for each.
    charset: 'ascii',
    minifyInternalExports: false,
    polyfillRequire: false,
  });
  const chunks = output.filter((file) => file.type === 'chunk');
  assertNoCircle(chunks);
  assertProgramsAlone(chunks);
  chunks.sort((a, b) => Number(a.isEntry) - Number(b.isEntry));
  const bundles = bindConstants(new Map(chunks.map(({ fileName, code }) => [fileName, code])));
  return bundles.set('LICENSES', `${licencesOf(chunks.flatMap(filesOf))}\n`);
}

function assertNoCircle(chunks: readonly OutputChunk[]): void {
  const left = new Map(chunks.map(({ fileName, imports }) => [fileName, imports]));
  while (left.size > 0) {
    const leaves = [...left].filter(([, imports]) => !imports.some((name) => left.has(name)));
    if (leaves.length === 0)
      throw new Error(`some of these import each other: ${[...left.keys()].join(', ')}`);
    for (const [name] of leaves) left.delete(name);
  }
}

function assertProgramsAlone(chunks: readonly OutputChunk[]): void {
  const imported = new Set(chunks.flatMap(({ imports }) => imports));
  for (const chunk of chunks) {
    const program = filesOf(chunk).find((path) => PROGRAMS.includes(path.replace(/\.ts$/, '')));
    if (program !== undefined && imported.has(chunk.fileName))
      throw new Error(`${program} would run whenever ${chunk.fileName} is imported`);
  }
}

function filesOf({ moduleIds }: OutputChunk): string[] {
  return moduleIds.map(pathOf);
}

/** A lab leaves the frames of such bundles out of its stack traces: see `sim/lab/errors.ts`. */
function isOfLab(id: string): boolean {
  return /^sim\/(lab|env|cli|faults|property)\//.test(pathOf(id));
}

/** From the root, with slashes. */
function pathOf(id: string): string {
  return relative(ROOT, id).replaceAll(sep, '/');
}

function bundleNamer(): (id: string, context: ChunkingContext) => string | null {
  let names: Map<string, string> | undefined;
  return (id, context) => {
    names ??= usesOfModules(context);
    return ENTRIES.includes(pathOf(id).replace(/\.ts$/, '')) ? null : (names.get(id) ?? null);
  };
}

/** Such as `node-store`. A module has all the uses of its importers, so bundles with these names form no circle. */
function usesOfModules(context: ChunkingContext): Map<string, string> {
  const names = new Map<string, string>();
  for (const [use, roots] of Object.entries(USES)) {
    const reached = new Set(roots.map((root) => join(ROOT, `${root}.ts`)));
    // The loop also visits the modules that it adds.
    for (const id of reached) {
      for (const imported of context.getModuleInfo(id)?.importedIds ?? []) reached.add(imported);
      names.set(id, names.has(id) ? `${names.get(id)}-${use}` : use);
    }
  }
  return names;
}

/** Property tests use the user's fast-check. The simulator's own seeds use a bundled one, since the user may have none. */
const USERS_FAST_CHECK: Plugin = {
  name: "the user's fast-check",
  resolveId: {
    filter: { id: /^fast-check$/ },
    handler: (id, importer = '') =>
      pathOf(importer).startsWith('sim/property/') ? { id, external: true } : null,
  },
};

/** Takes the simulator's marks out of `src`: see `src/base/rare.ts`. The simulator's own code keeps them. */
const WITHOUT_MARKS: Plugin = {
  name: 'without marks',
  transform: {
    filter: { code: "/rare.ts';" },
    handler: (code, id) =>
      pathOf(id).startsWith('src/')
        ? code
            .replaceAll(/\b(?:sometimes|rarely)\('[^']*'\);|\btouches\([^;\n]*\);/g, ';')
            .replaceAll(/\bmaybe\('[^']*'\)/g, 'false')
        : null,
  },
};

/**
 * A module of ours keeps the URL that it would have as a file of its own in `dist`, so it finds the files beside it. The URL is
 * undefined after a user's bundler has made CommonJS of it.
 */
const OWN_URLS: Plugin = {
  name: 'own URLs',
  transform: {
    filter: { id: /\.ts$/, code: 'import.meta.url' },
    handler: (code, id) =>
      code.replaceAll(
        'import.meta.url',
        `URL.parse("DIST/${pathOf(id).replace(/ts$/, 'js')}", import.meta.url)?.href`,
      ),
  },
  renderChunk: (code, { fileName }) =>
    code.replaceAll('URL.parse("DIST/', `URL.parse("${posix.relative(posix.dirname(fileName), '.')}/`),
};

/** Libraries in CommonJS load Node's modules, and ES modules have no `require`. */
const PLAIN_REQUIRE: Plugin = {
  name: 'plain require',
  // The bundler does not follow a `require` that a module has made for itself.
  transform: { filter: { id: /murmur2\.js$/ }, handler: (code) => code.replace(/^const require = .*$/m, '') },
  renderChunk: (code) =>
    code.replaceAll(/(?<![\w$.])require\((?=")/g, 'globalThis.process.getBuiltinModule('),
};
