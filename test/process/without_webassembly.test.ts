/** A process that cannot run WebAssembly still runs scripts, in the deprecated interpreter. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import { expect, it } from 'vitest';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Lua 5.1 has no `math.type` of its own, so it knows no integers. */
const PROGRAM = `
  import './src/kinds/index.ts';
  import { runLua } from './src/script/lua.ts';
  const job = { action: 'run', source: Buffer.from("return math.type(#'a')"), keys: [], args: [], seed: 1 };
  const { result } = runLua(job, () => {});
  process.stdout.write(result.value ?? result.message);`;

// tsx itself needs WebAssembly, so the program is bundled.
const [{ text }] = buildSync({
  stdin: { contents: PROGRAM, resolveDir: ROOT },
  outfile: join(ROOT, 'bundle.cjs'),
  write: false,
  bundle: true,
  platform: 'node',
  define: { 'import.meta.url': JSON.stringify(import.meta.url) },
}).outputFiles;

it.skipIf(process.platform !== 'linux').each([
  ['exec "$0"', 'float'],
  ['exec "$0" --jitless', 'integer'],
  ['ulimit -v 4000000; exec "$0"', 'integer'],
])('a script runs after `%s`', (command, type) => {
  const options = { input: text, encoding: 'utf8', stdio: 'pipe' } as const;
  expect(execFileSync('sh', ['-c', command, process.execPath], options)).toBe(type);
});
