/** A process that cannot run WebAssembly refuses scripts, and says why. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import { describe, expect, it } from 'vitest';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const REFUSAL = /scripts need WebAssembly.*--jitless.*ulimit -v/;
const PROGRAM = `
  import './src/kinds/index.ts';
  import { runLua } from './src/script/lua.ts';
  const job = { action: 'run', source: Buffer.from('return _VERSION'), keys: [], args: [], seed: 1 };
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

function outputOf(command: string, input: string): string {
  return execFileSync('sh', ['-c', command, process.execPath], { input, encoding: 'utf8', stdio: 'pipe' });
}

describe.skipIf(process.platform !== 'linux')('a script is run or refused', () => {
  it.each([
    ['exec "$0"', /^Lua 5.1$/],
    ['exec "$0" --jitless', REFUSAL],
  ])('after `%s`', (command, output) => {
    expect(outputOf(command, text)).toMatch(output);
  });

  it('in a small address space, where only newer versions of Node have WebAssembly', () => {
    const command = 'ulimit -v 4000000; exec "$0"';
    const probe = "try { new WebAssembly.Memory({ initial: 1 }); process.stdout.write('yes'); } catch {}";
    expect(outputOf(command, text)).toMatch(outputOf(command, probe) === 'yes' ? 'Lua 5.1' : REFUSAL);
  });
});
