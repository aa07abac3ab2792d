/** The Python driver's toolchain: one virtual environment with the pinned tools, which imports the driver from its source. */
import { execFile, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { cacheOf, type Toolchain } from './toolchain.ts';

export const PROJECT = fileURLToPath(new URL('../../clients/python', import.meta.url));
const REQUIREMENTS = join(PROJECT, 'requirements-dev.txt');
const run = promisify(execFile);

/** Returns the environment's interpreter, and creates the environment if it is missing. */
export async function python(): Promise<string> {
  const { stdout: base } = await run('python3', ['-c', 'import sys; print(sys.executable, sys.version)']);
  const inputs = createHash('sha256').update(base).update(PROJECT).update(readFileSync(REQUIREMENTS));
  const directory = join(cacheOf('python'), `env-${inputs.digest('hex').slice(0, 12)}`);
  if (!existsSync(directory)) await createEnvironment(directory);
  return join(directory, 'bin', 'python');
}

/** Builds under another name and renames, so that another process never sees half an environment. */
async function createEnvironment(directory: string): Promise<void> {
  mkdirSync(cacheOf('python'), { recursive: true });
  const draft = mkdtempSync(`${directory}-`);
  try {
    const interpreter = join(draft, 'bin', 'python');
    await run('python3', ['-m', 'venv', draft]);
    await run(interpreter, ['-m', 'pip', 'install', '--quiet', '--no-compile', '-r', REQUIREMENTS]);
    const { stdout } = await run(interpreter, ['-c', 'import site; print(site.getsitepackages()[0])']);
    writeFileSync(join(stdout.trim(), 'envelopedb.pth'), join(PROJECT, 'src'));
    renameSync(draft, directory);
  } catch (error) {
    // Another process may have finished first.
    if (!existsSync(directory)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

export const toolchain: Toolchain = {
  name: 'python',
  missing() {
    const check = 'import ensurepip, sys, venv; sys.exit(sys.version_info < (3, 10))';
    return spawnSync('python3', ['-c', check]).status === 0 ? null : 'python3 (3.10 or later, with venv)';
  },
  async agents() {
    const command = await python();
    const agent = join(PROJECT, 'tools', 'agent.py');
    return {
      'python-sync': { command, args: [agent, 'sync'] },
      'python-asyncio': { command, args: [agent, 'asyncio'] },
    };
  },
  async load() {
    return { command: await python(), args: [join(PROJECT, 'tools', 'load.py')] };
  },
};
