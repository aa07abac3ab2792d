import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';

const SRC = fileURLToPath(new URL('../../src', import.meta.url));

/** Each layer and the layers that it may import. `io` stands for the seams' types, `io/node` for the real ones. */
const ALLOWED: Readonly<Record<string, readonly string[]>> = {
  base: [],
  io: ['base'],
  codec: ['base'],
  'io/node': ['base', 'io', 'codec'],
  log: ['base', 'io', 'codec'],
  raft: ['base', 'io', 'codec', 'log'],
  lsm: ['base', 'io', 'codec', 'log'],
  vector: ['base', 'io', 'codec'],
  kinds: ['vector', 'base', 'io', 'codec', 'log', 'lsm', 'kv', 'protocol'],
  migrate: ['vector', 'base', 'io', 'codec', 'log', 'lsm', 'kv', 'protocol', 'kinds'],
  kv: ['base', 'io', 'codec', 'log', 'lsm'],
  wire: ['base', 'codec'],
  'wire/backup': ['base', 'io', 'codec', 'log', 'lsm', 'kv'],
  protocol: ['base', 'codec', 'kv'],
  replica: ['kinds', 'base', 'io', 'codec', 'log', 'raft', 'lsm', 'kv'],
  threads: ['kinds', 'vector', 'script', 'base', 'io', 'io/node', 'lsm', 'kv'],
  access: ['base', 'io', 'codec', 'kv', 'protocol'],
  script: ['base', 'codec', 'kv', 'protocol', 'access'],
  server: [
    'wire',
    'wire/backup',
    'kinds',
    'directory',
    'access',
    'script',
    'base',
    'io',
    'codec',
    'log',
    'raft',
    'lsm',
    'kv',
    'protocol',
    'replica',
  ],
  client: ['base', 'io', 'io/node', 'codec', 'wire'],
  directory: ['base', 'io', 'io/node', 'codec', 'log', 'lsm'],
  embedded: [
    'kinds',
    'vector',
    'base',
    'io',
    'io/node',
    'codec',
    'log',
    'lsm',
    'kv',
    'protocol',
    'threads',
    'directory',
  ],
  'embedded/level': ['base', 'codec', 'embedded'],
  'tools/inspect': [
    'kinds',
    'raft',
    'base',
    'io',
    'io/node',
    'codec',
    'log',
    'lsm',
    'kv',
    'replica',
    'directory',
  ],
  display: ['base', 'codec', 'protocol', 'client'],
  'tools/console': ['display', 'kinds', 'base', 'codec', 'protocol', 'client'],
  'tools/exchange': ['kinds', 'base', 'io', 'io/node', 'codec', 'protocol', 'client'],
  backup: [
    'base',
    'io',
    'codec',
    'log',
    'lsm',
    'kv',
    'kinds',
    'protocol',
    'raft',
    'replica',
    'client',
    'wire/backup',
    'directory',
    'tools/exchange',
    'tools/inspect',
  ],
  'changes/stream': [
    ...['base', 'io', 'codec', 'log', 'lsm', 'kv', 'kinds', 'protocol', 'client', 'wire/backup', 'directory'],
    ...['backup', 'tools/exchange'],
  ],
  'changes/undo': [
    ...['base', 'io', 'codec', 'log', 'lsm', 'kv', 'kinds', 'protocol', 'client'],
    ...['backup', 'tools/exchange', 'tools/inspect', 'changes/stream'],
  ],
  standby: [
    'changes/undo',
    'base',
    'io',
    'codec',
    'log',
    'lsm',
    'kv',
    'kinds',
    'protocol',
    'raft',
    'replica',
    'client',
    'wire/backup',
    'directory',
    'tools/exchange',
    'tools/inspect',
    'server',
    'backup',
  ],
  changes: [
    'changes/stream',
    'kv',
    'lsm',
    'base',
    'io',
    'io/node',
    'codec',
    'protocol',
    'client',
    'display',
    'directory',
    'backup',
    'tools/exchange',
  ],
  'server/admin': [
    'access',
    'protocol',
    'base',
    'io',
    'io/node',
    'codec',
    'lsm',
    'kv',
    'server',
    'client',
    'display',
  ],
  proxy: ['base', 'io', 'codec', 'wire', 'kv', 'kinds', 'protocol', 'access', 'script', 'server', 'client'],
  cli: [
    'display',
    'proxy',
    'kinds',
    'vector',
    'server/admin',
    'backup',
    'standby',
    'log',
    'changes',
    'changes/stream',
    'changes/undo',
    'tools/console',
    'tools/exchange',
    'lsm',
    'raft',
    'replica',
    'access',
    'protocol',
    'base',
    'io',
    'io/node',
    'codec',
    'kv',
    'client',
    'server',
    'tools/inspect',
    'directory',
    'threads',
  ],
};

const CORE = [
  'wire',
  'vector',
  'base',
  'codec',
  'log',
  'lsm',
  'raft',
  'replica',
  'kv',
  'kinds',
  'migrate',
  'protocol',
  'access',
  'backup',
  'changes/stream',
  'changes/undo',
  'standby',
  'wire/backup',
];

/** The files that open a store or replay a log. No other may know what earlier releases stored. */
const MAY_MIGRATE =
  /\/(node_opening|host_group|engine|replay|restore_node|drops|inspect_segment|repair_members|repair_shards|salvage_group|undo_marks)\.ts$/;

interface SourceFile {
  readonly path: string;
  readonly layer: string;
  readonly text: string;
  readonly imports: readonly string[];
}

const files: SourceFile[] = readdirSync(SRC, { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.ts') && !path.endsWith('_pb.ts'))
  .map((path) => {
    const text = readFileSync(join(SRC, path), 'utf8');
    const imports = [...text.matchAll(/^(?:import|export)\s(?:[^;]*?from )?'([^']+)';/gms)].map(
      (match) => match[1] ?? '',
    );
    return { path, layer: layerOf(path), text, imports };
  });

function layerOf(path: string): string {
  const [first = '', second] = path.split('/');
  if (second === undefined) return 'index';
  return `${first}/${second}` in ALLOWED ? `${first}/${second}` : first;
}

describe('the layers', () => {
  it('are all listed here', () => {
    const found = [...new Set(files.map((file) => file.layer))].filter((layer) => layer !== 'index').sort();
    expect(found).toEqual(Object.keys(ALLOWED).sort());
  });

  it('import only downwards', () => {
    const wrong: string[] = [];
    for (const file of files) {
      const allowed = ALLOWED[file.layer];
      if (allowed === undefined) continue;
      for (const specifier of file.imports) {
        if (!specifier.startsWith('.')) continue;
        const target = relative(SRC, resolve(dirname(join(SRC, file.path)), specifier));
        // Node options import the real secrets implementation as their default.
        if (`${file.path} ${target}` === 'server/options/node_options.ts io/node/secrets.ts') continue;
        if (file.layer.startsWith('tools/') && target === 'server/features/command_table.ts') continue;
        const layer = layerOf(target);
        if (layer === 'migrate' && MAY_MIGRATE.test(file.path)) continue;
        if (layer !== file.layer && !allowed.includes(layer)) wrong.push(`${file.path} imports ${target}`);
      }
    }
    expect(wrong).toEqual([]);
  });
});

describe('the core', () => {
  const core = files.filter((file) => CORE.includes(file.layer));

  it('imports nothing from Node except one pure function on bytes', () => {
    const found = core.flatMap((file) =>
      file.imports.filter((name) => name.startsWith('node:')).map((name) => `${file.path}: ${name}`),
    );
    expect(found).toEqual(['codec/crc32.ts: node:zlib']);
  });

  it('has no promise, clock, timer or randomness of its own', () => {
    // The square root is allowed: IEEE 754 fixes its rounding, unlike that of the functions here.
    const forbidden =
      /\basync\b|\bawait\b|\bPromise\b|\bMath\.(random|sin|cos|tan|exp|log\w*|pow)\b|\bDate\b|\bset(Timeout|Interval|Immediate)\b|\bqueueMicrotask\b|\bperformance\b|\bprocess\./;
    const found: string[] = [];
    for (const { path, text } of core) {
      const code = text.replace(/\/\*[\s\S]*?\*\//g, '').replace(/\/\/.*$/gm, '');
      for (const line of code.split('\n')) if (forbidden.test(line)) found.push(`${path}: ${line.trim()}`);
    }
    expect(found).toEqual([]);
  });
});

it('asks for a capability only through `knows` and `mayUse`', () => {
  expect(files.filter(({ text }) => / (>=|<)\s+PeerRevision\./.test(text)).map(({ path }) => path)).toEqual(
    [],
  );
});
