/** The Python driver's own checks and tests, and its README's examples in projects that installed it. */

import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { version } from '../../src/cli/version.ts';
import { IS_LONG } from '../long.ts';
import { buildRelease } from '../package/release.ts';
import { eventually, ProcessCluster } from '../process/cluster.ts';
import { PROJECT, python, toolchain } from './python.ts';
import { cacheOf, isUsable } from './toolchain.ts';

const README = readFileSync(join(PROJECT, 'README.md'), 'utf8');
const EXAMPLES = [...README.matchAll(/```python\n(.*?)```/gs)].map((match) => match[1]);
/** The tools are installed without bytecode, so they must be allowed to keep what they compile. */
const ENVIRONMENT = { ...process.env, PYTHONDONTWRITEBYTECODE: '' };
const PIP = ['-m', 'pip', '--quiet'];

/** Returns the standard output. If the program fails, the error has all its output. */
function run(command: string, args: readonly string[], cwd = PROJECT): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(command, args, { cwd, env: ENVIRONMENT, timeout: 280_000 }, (error, stdout) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${error.message}\n${stdout}`));
    });
  });
}

describe.skipIf(!isUsable(toolchain))('the Python driver', () => {
  let tools: string;
  let scratch: string;

  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), 'envelopedb-python-'));
    tools = await python();
  });

  afterAll(() => rmSync(scratch, { recursive: true, force: true }));

  /** Creates an empty virtual environment, installs the driver, and returns the interpreter. */
  async function install(name: string, source: string): Promise<string> {
    const interpreter = join(scratch, name, 'bin', 'python');
    await run('python3', ['-m', 'venv', '--without-pip', join(scratch, name)]);
    await run(tools, [...PIP, '--python', interpreter, 'install', '--no-compile', source], scratch);
    return interpreter;
  }

  /** Runs examples against a new node. The comment after each `print` is what it must print. */
  async function runExamples(interpreter: string, examples: readonly string[]): Promise<void> {
    await using cluster = await ProcessCluster.prepare([], 1);
    const [port] = cluster.ports;
    cluster.start(port);
    await eventually('the node', 60_000, async () => await cluster.info(port));
    for (const example of examples) {
      const expected = [...example.matchAll(/print\(.* {2}# (.*)/g)].map((match) => `${match[1]}\n`);
      const program = example.replaceAll(':9001', `:${port}`);
      expect(await run(interpreter, ['-I', '-c', program], scratch)).toBe(expected.join(''));
    }
  }

  it('is formatted and has no lint', async () => {
    await run(tools, ['-m', 'ruff', 'format', '--no-cache', '--diff']);
    await run(tools, ['-m', 'ruff', 'check', '--no-cache']);
  });

  it("has sound types, and so have the README's examples", async () => {
    const examples = EXAMPLES.map((example, index) => {
      const file = join(scratch, `example_${index}.py`);
      writeFileSync(file, example);
      return file;
    });
    const cache = join(cacheOf('python'), 'mypy');
    await run(tools, ['-m', 'mypy', '--cache-dir', cache, 'src', 'tests', 'tools', ...examples]);
  });

  it('passes its unit tests', async () => {
    await run(tools, ['-m', 'pytest', '--quiet', '-p', 'no:cacheprovider']);
  });

  if (IS_LONG)
    it('has the generated code of the current schema', async () => {
      const fresh = join(scratch, 'generated');
      mkdirSync(fresh);
      await run(tools, ['tools/generate.py', fresh]);
      for (const name of ['envelopedb_pb2.py', 'envelopedb_pb2.pyi']) {
        const read = (root: string): string => readFileSync(join(root, 'envelopedb', 'v1', name), 'utf8');
        expect(read(join(PROJECT, 'src')), 'run tools/generate.py').toBe(read(fresh));
      }
    });

  if (IS_LONG)
    it("installs from a wheel, and runs all the README's examples", async () => {
      const env = { ...ENVIRONMENT, PATH: dirname(tools) + delimiter + process.env.PATH };
      const [wheel] = await buildRelease(join(scratch, 'release'), ['--only', 'wheel'], { env });
      expect(basename(wheel)).toBe(`envelopedb-${version()}-py3-none-any.whl`);
      expect(await run(tools, ['-m', 'zipfile', '--list', wheel])).toContain('envelopedb/py.typed');
      expect(EXAMPLES.length).toBeGreaterThan(1);
      await runExamples(await install('from-wheel', wheel), EXAMPLES);
    });

  if (IS_LONG)
    it("installs from a git URL, and runs the README's first example", async () => {
      const repository = join(scratch, 'envelopedb');
      const filter = (path: string): boolean => path === PROJECT || !basename(path).match(/^\.venv$|cache/);
      cpSync(PROJECT, join(repository, 'clients', 'python'), { recursive: true, filter });
      const author = [
        '-c',
        'user.name=test',
        '-c',
        'user.email=test@example.com',
        '-c',
        'commit.gpgsign=false',
      ];
      for (const args of [['init'], ['add', '.'], [...author, 'commit', '--message', 'The driver']]) {
        await run('git', args, repository);
      }
      const url = README.match(/pip install "(.*?)"/)?.[1] ?? '';
      const local = url.replace('https://HOST/envelopedb.git', pathToFileURL(repository).href);
      expect(local).toMatch(/^git\+file:/);
      await runExamples(await install('from-git', local), EXAMPLES.slice(0, 1));
    });
});
