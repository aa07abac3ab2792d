/** The tests' own programs in Go, Java, Python and Ruby have no lint. Each driver's test checks that driver. */
import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { run as runGo } from '../drivers/go.ts';
import { missingPython, PROJECT, python } from '../drivers/python.ts';
import { canRun } from '../drivers/toolchain.ts';
import { scratchFolder } from '../scratch_folder.ts';

const EXAMPLES = 'test/process/clients/examples';

function has(program: string, flag: string): boolean {
  return canRun('a check of lint', spawnSync(program, [flag]).status === 0 ? null : program);
}

function expectToPass(program: string, ...args: string[]): void {
  const { status, stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
}

it.runIf(has('go', 'version'))('Go', async () => {
  expect(await runGo('gofmt', ['-l', 'jobs', 'process'], resolve('test'))).toBe('');
  await runGo('go', ['vet'], resolve('test/jobs/asynq'));
});

it.runIf(has('mvn', '--version'))('Java', () => {
  const target = scratchFolder();
  const copy = ['dependency:copy-dependencies', `-DoutputDirectory=${target}`];
  expectToPass('mvn', '-q', '-B', '-f', `${EXAMPLES}/java/pom.xml`, ...copy);
  const lint = ['-Xlint:all,-classfile,-path,-processing', '-Werror'];
  expectToPass('javac', ...lint, '-cp', `${target}/*`, '-d', target, ...globSync(`${EXAMPLES}/java/*.java`));
});

it.runIf(canRun('a check of lint', missingPython()))('Python', async () => {
  const options = ['--no-cache', '--config', `${PROJECT}/pyproject.toml`, 'test/jobs/python', EXAMPLES];
  expectToPass(await python(), '-m', 'ruff', 'format', '--diff', ...options);
  expectToPass(await python(), '-m', 'ruff', 'check', ...options);
});

it.runIf(has('rubocop', '-v'))('Ruby', () => {
  expectToPass('rubocop', '--cache', 'false', '--except', 'Layout/LineLength', 'test/jobs/ruby');
});
