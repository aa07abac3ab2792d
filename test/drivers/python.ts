/** The Python driver's toolchain: one virtual environment with the pinned tools, which imports the driver from its source. */
import { execFile, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { madeOnce } from '../made_once.ts';
import { cacheOf, type Toolchain } from './toolchain.ts';

export const PROJECT = fileURLToPath(new URL('../../clients/python', import.meta.url));
const REQUIREMENTS = join(PROJECT, 'requirements-dev.txt');
const run = promisify(execFile);

/** Describes the Python that is needed, or returns null if this machine has Python 3.`minor` or later. */
export function missingPython(minor = 15): string | null {
  const check = `import ensurepip, sys, venv; sys.exit(sys.version_info < (3, ${minor}))`;
  return spawnSync('python3', ['-c', check]).status === 0 ? null : `python3 (3.${minor} or later, with venv)`;
}

/** The interpreter that has the driver and its tools. */
export function python(): Promise<string> {
  return virtualEnvironment(REQUIREMENTS, [join(PROJECT, 'src')]);
}

/**
 * Returns the interpreter of a cached environment, and creates the environment if it is missing.
 * @param requirements The path of a requirements file. A `.python-version` beside it tells pyenv which Python to take.
 * @param sources Directories that the environment also imports from.
 */
export async function virtualEnvironment(
  requirements: string,
  sources: readonly string[] = [],
): Promise<string> {
  const beside = { cwd: dirname(requirements) };
  const { stdout: base } = await run(
    'python3',
    ['-c', 'import sys; print(sys.executable, sys.version)'],
    beside,
  );
  const inputs = createHash('sha256').update(base).update(sources.join()).update(readFileSync(requirements));
  const directory = join(cacheOf('python'), `env-${inputs.digest('hex').slice(0, 12)}`);
  await madeOnce(directory, async (draft) => {
    const interpreter = join(draft, 'bin', 'python');
    await run('python3', ['-m', 'venv', draft], beside);
    await run(interpreter, ['-m', 'pip', 'install', '--quiet', '--no-compile', '-r', requirements]);
    const { stdout } = await run(interpreter, ['-c', 'import site; print(site.getsitepackages()[0])']);
    writeFileSync(join(stdout.trim(), 'sources.pth'), sources.join('\n'));
  });
  return join(directory, 'bin', 'python');
}

export const toolchain: Toolchain = {
  name: 'python',
  missing: () => missingPython(),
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
