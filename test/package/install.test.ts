/**
 * The package as npm installs it from a git URL, a folder and a release, and the release's other files that are made from it.
 * npm takes the dependencies from its cache, or from the registry.
 */
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { version } from '../../src/cli/version.ts';
import { s3Environment } from '../backup/s3_servers.ts';
import { buildImage } from '../deploy/image.ts';
import { toolchain as python } from '../drivers/python.ts';
import { toolchain as rust } from '../drivers/rust.ts';
import { PACKAGE } from '../loader.ts';
import { IS_LONG } from '../long.ts';
import { freePorts, freeRange } from '../process/ports.ts';
import { buildOnce, ROOT } from './consumer.ts';
import { CLIENT_EXAMPLES, DRIVER_EXAMPLES, FIRST_EXAMPLE_PRINTS, withNode } from './driver_examples.ts';
import { buildRelease } from './release.ts';

const TRACKED = [
  '.dockerignore',
  'clients/typescript',
  'deploy',
  'docs',
  'entry',
  'scripts',
  'sim',
  'src',
  'web',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'LICENSE',
  'README.md',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'tsconfig.build.json',
];
/** For a test with a whole build. */
const BUILD_MS = 600_000;
const PROGRAM = `import { open } from 'envelopedb';
  const db = await open('./data');
  const users = db.bucket('users', { values: 'json' });
  await users.put('alice', { score: 100 });
  await db.compact();
  console.log(users.get('alice').score, db.stats().tables);
  await db.close();`;

let root = '';
let repository = '';

const IS_LINUX = process.platform === 'linux';
/** The drivers' tests build the wheel and the crate, so only the long run builds all files at once. */
const BUILDS_ALL = IS_LONG && IS_LINUX && [python, rust].every(({ missing }) => missing() === null);
const COMPILER = join(ROOT, 'node_modules/typescript/bin/tsc');
const released = (name: string): string => join(root, 'files', name);

/** The machine's Node as in Node's own archives. An image often has the binary without its licence. */
function runtime(): string {
  const binary = join(root, 'runtime/bin/node');
  cpSync(process.execPath, binary);
  writeFileSync(join(root, 'runtime/LICENSE'), 'Node.js is licensed as the real file says');
  return binary;
}

function run(directory: string, command: string, ...args: string[]): string {
  return execFileSync(command, args, { cwd: directory, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
}

/** @returns the directory of a project with the package installed. npm may warn of libraries, but not of this package. */
function install(name: string, ...args: string[]): string {
  const project = join(root, name);
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  const options = ['--prefer-offline', '--no-audit', '--no-fund', '--loglevel=warn'];
  const { status, stderr } = spawnSync('npm', ['install', ...options, ...args], {
    cwd: project,
    encoding: 'utf8',
  });
  expect([status, stderr]).toEqual([0, expect.not.stringMatching(/envelopedb@/)]);
  writeFileSync(join(project, 'program.js'), PROGRAM);
  return project;
}

/** The checksum of each file by its path, without what differs between two builds of the same sources. */
function checksumsIn(folder: string): Record<string, number> {
  const names = globSync('**', { cwd: folder, exclude: ['cache', 'stamp'] });
  const files = names.filter((name) => statSync(join(folder, name)).isFile());
  return Object.fromEntries(files.map((name) => [name, crc32(readFileSync(join(folder, name)))]));
}

/** The count includes the package itself. */
function expectFewPackages(project: string, countMax: number): void {
  const installed = run(project, 'npm', 'ls', '--all', '--parseable').trim().split('\n').slice(1);
  expect(installed.length, installed.join('\n')).toBeLessThanOrEqual(countMax);
}

function bytesIn(folder: string): number {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) =>
    statSync(join(folder, name)),
  );
  return files.reduce((sum, file) => sum + (file.isFile() ? file.size : 0), 0);
}

/** Also shows that the SDK prints no warning. */
async function expectS3ToWork(project: string): Promise<void> {
  const server = createServer((request, response) =>
    request
      .resume()
      .on('end', () => response.end('<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>')),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const env = {
    PATH: process.env.PATH,
    ...s3Environment(`http://127.0.0.1:${(server.address() as AddressInfo).port}`),
  };
  const args = ['inspect', 's3://bucket/prefix'];
  const { stdout, stderr } = await promisify(execFile)('node_modules/.bin/envelopedb', args, {
    cwd: project,
    env,
  }).catch((error) => error);
  expect(stdout + stderr).toMatch(/^[^\n]*holds no backup[^\n]*\n$/);
}

/** The lines that start a cluster and a prompt, those for that prompt, and the first program. */
async function expectReadmeToRun(project: string): Promise<void> {
  const readme = readFileSync(join(project, 'node_modules/envelopedb/README.md'), 'utf8');
  const [cluster, cli] = readme.match(/^npx envelopedb \w+/gm) ?? [];
  const port = await freeRange(3);
  const nodes = spawn(`${cluster} --port ${port} --data nodes`, {
    cwd: project,
    shell: true,
    detached: true,
  });
  const ended = once(nodes, 'close');
  for (const output of [nodes.stdout, nodes.stderr]) output.resume();
  const type = (input = ''): string =>
    spawnSync(`${cli} -p ${port}`, { cwd: project, shell: true, input, encoding: 'utf8' }).stdout;
  try {
    await expect.poll(() => type('SET up 1\n'), { timeout: 120_000, interval: 1000 }).toBe('OK\n');
    expect(type(/```text\n(.*?)```/s.exec(readme)?.[1])).toBe('2\nAlice\nOK\n\n');
  } finally {
    // As Ctrl-C does.
    process.kill(-Number(nodes.pid), 'SIGINT');
    await ended;
  }
  writeFileSync(join(project, 'readme.js'), /```ts\n(.*?)```/s.exec(readme)?.[1] ?? '');
  expect(run(project, 'node', 'readme.js')).toBe('{ score: 100 }\n');
}

async function expectPackageToWork(project: string): Promise<void> {
  expect(run(project, 'node', 'program.js')).toBe('100 1\n');
  expect(run(project, 'node', '--print', "typeof require('envelopedb/sim').playLab")).toBe('function\n');
  expectFewPackages(project, 7);
  expect(bytesIn(join(project, 'node_modules'))).toBeLessThan(40_000_000);
  const wrong = '// @ts-expect-error\nawait open(5);';
  writeFileSync(join(project, 'typed.ts'), `import { open } from 'envelopedb';\n${wrong}`);
  run(project, 'node', COMPILER, '--noEmit', '--strict', '--module', 'nodenext', 'typed.ts');
  await expectS3ToWork(project);
  await expectReadmeToRun(project);
  await expectDriverToRun(project);
}

function expectDriverToRun(project: string, [example] = DRIVER_EXAMPLES): Promise<void> {
  return withNode((aimed) => {
    writeFileSync(join(project, 'driver.js'), aimed(example));
    expect(run(project, 'node', 'driver.js')).toBe(FIRST_EXAMPLE_PRINTS);
  });
}

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'envelopedb-install-'));
  repository = join(root, 'repository');
  for (const name of TRACKED) cpSync(join(ROOT, name), join(repository, name), { recursive: true });
  buildOnce();
}, BUILD_MS);

afterAll(() => rmSync(root, { recursive: true }), BUILD_MS);

describe('the package from a git URL', { timeout: BUILD_MS }, () => {
  const packageOf = (name: string): string => join(root, name, 'node_modules/envelopedb');

  beforeAll(() => {
    run(repository, 'git', 'init', '--quiet', '--initial-branch=main');
    run(repository, 'git', 'add', '.');
    const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost'];
    run(repository, 'git', ...author, 'commit', '--quiet', '--message=All');
    install('git', `git+file://${repository}`);
    install('blocked', '--ignore-scripts', `git+file://${repository}`);
  }, BUILD_MS);

  it('is the same with install scripts allowed and blocked, and has none that makes npm install our tools', () => {
    expect(checksumsIn(packageOf('git'))).toEqual(checksumsIn(packageOf('blocked')));
    const { scripts } = JSON.parse(readFileSync(join(packageOf('git'), 'package.json'), 'utf8'));
    const triggers = /^(build|prepare|prepack|(pre|post)?install)$/;
    expect(Object.keys(scripts).filter((name) => triggers.test(name))).toEqual([]);
  });

  it('says why a build has failed, leaves no temporary files, and keeps its sources', () => {
    const [TMPDIR, before] = [mkdtempSync(join(root, 'tmp-')), checksumsIn(packageOf('git'))];
    const offline = { npm_config_offline: 'true', npm_config_cache: join(root, 'empty-cache') };
    const { status, stderr } = spawnSync('node_modules/.bin/envelopedb', ['--version'], {
      cwd: join(root, 'git'),
      env: { ...process.env, ...offline, TMPDIR },
      encoding: 'utf8',
    });
    expect([status, stderr]).toEqual([2, expect.stringMatching(/ENOTCACHED.*the build has failed/s)]);
    expect(globSync('envelopedb-*', { cwd: TMPDIR })).toEqual([]);
    expect(checksumsIn(packageOf('git'))).toEqual(before);
  });

  it('builds the files of a release at its first use, also in production', () => {
    const env = { ...process.env, NODE_ENV: 'production' };
    const { stdout, stderr } = spawnSync('npx', ['envelopedb', '--version'], {
      cwd: join(root, 'git'),
      env,
      encoding: 'utf8',
    });
    expect([stderr, stdout]).toEqual([
      expect.stringMatching(/^envelopedb: building .*\n$/),
      `${version()}\n`,
    ]);
    expect(checksumsIn(join(packageOf('git'), 'dist'))).toEqual(checksumsIn(join(PACKAGE, 'dist')));
  });

  it("runs the README's lines, and has types", () => expectPackageToWork(join(root, 'git')));
});

describe('the package from a clone', { timeout: BUILD_MS }, () => {
  it('stops cleanly on a signal that arrives while it is built', () => {
    symlinkSync(join(ROOT, 'node_modules'), join(repository, 'node_modules'));
    const signal = `import children from 'node:child_process'; import module from 'node:module';
      const { spawnSync } = children;
      children.spawnSync = (...args) => process.kill(process.pid, 'SIGTERM') && spawnSync(...args);
      module.syncBuiltinESMExports();`;
    const args = [
      '--import',
      `data:text/javascript,${encodeURIComponent(signal)}`,
      'entry/cli.js',
      'server',
      '--port',
      '0',
      '--data',
      join(root, 'data'),
    ];
    const { status, stderr } = spawnSync(process.execPath, args, {
      cwd: repository,
      encoding: 'utf8',
      timeout: BUILD_MS,
      killSignal: 'SIGKILL',
    });
    expect([status, stderr]).toEqual([
      0,
      expect.stringMatching(/^envelopedb: building .*stopping cause=SIGTERM/s),
    ]);
  });

  // It starts with the `dist` that the previous test has made.
  it('runs from a folder whose dependencies are installed, and follows its sources', () => {
    const project = install('folder', repository);
    expect(run(project, 'node', 'program.js')).toBe('100 1\n');
    const source = join(repository, 'src/codec/encoding.ts');
    const text = readFileSync(source, 'utf8');
    writeFileSync(source, text.replace('JSON.parse(text)', '({ score: 7 })'));
    expect(run(project, 'node', 'program.js')).toBe('7 1\n');
    writeFileSync(source, text);
  });
});

describe('the package of a release', { timeout: BUILD_MS }, () => {
  it("runs the README's lines, and contains no sources", async () => {
    // The same script has built `dist` for this run.
    const copy = `fs.rmSync('dist', { recursive: true, force: true }); fs.cpSync(${JSON.stringify(join(PACKAGE, 'dist'))}, 'dist', { recursive: true });`;
    writeFileSync(join(repository, 'scripts/build/main.ts'), `import fs from 'node:fs'; ${copy}`);
    mkdirSync(join(repository, 'deploy/tls'), { recursive: true });
    writeFileSync(join(repository, 'deploy/tls/ca.key'), 'of a trial with Docker Compose');
    const parts = IS_LONG && IS_LINUX ? 'server,client,linux' : 'server,client';
    const filter = (path: string): boolean => !/\/(target|\.venv)$/.test(path);
    if (BUILDS_ALL) cpSync(join(ROOT, 'clients'), join(repository, 'clients'), { recursive: true, filter });
    await buildRelease(released(''), ['--runtime', runtime(), ...(BUILDS_ALL ? [] : ['--only', parts])], {
      cwd: repository,
    });
    const project = install('release', released(`envelopedb-${version()}.tgz`));
    const installed = readdirSync(join(project, 'node_modules/envelopedb')).sort();
    expect(installed).toEqual([
      '.dockerignore',
      'CHANGELOG.md',
      'CONTRIBUTING.md',
      'LICENSE',
      'README.md',
      'deploy',
      'dist',
      'docs',
      'package.json',
    ]);
    const shipped = readdirSync(join(project, 'node_modules/envelopedb/deploy')).sort();
    expect(shipped).toEqual([
      'Dockerfile',
      'certificates.sh',
      'compose.yaml',
      'helm',
      'kubernetes.yaml',
      'sidecar.yaml',
      'systemd',
      'users.txt',
    ]);
    await expectPackageToWork(project);
  });
});

describe("the driver's own package", () => {
  let project = '';

  beforeAll(() => {
    project = install('client', released(`envelopedb-client-${version()}.tgz`));
  });

  it('takes under 1 MB with all that it needs, and has the licenses of that', () => {
    const installed = join(project, 'node_modules');
    expect(bytesIn(installed)).toBeLessThan(1_000_000);
    const notice = readFileSync(join(installed, 'envelopedb-client/NOTICE'), 'utf8');
    for (const text of ['Buf Technologies', 'Google Inc', 'SUCH DAMAGE', 'END OF TERMS'])
      expect(notice).toContain(text);
  });

  it("runs its README's first example", () => expectDriverToRun(project, CLIENT_EXAMPLES));

  it('exports what envelopedb/client does, and its classes keep their names', async () => {
    const program = `const all = Object.entries(await import('envelopedb-client'));
      console.log(JSON.stringify(all.map(([name, value]) => [name, value.name])));`;
    const exported = Object.keys(await import('../../src/client/index.ts'));
    expect(JSON.parse(run(project, 'node', '--input-type=module', '--eval', program)).sort()).toEqual(
      exported.map((name) => [name, name]).sort(),
    );
  });

  it("has types that need no others, not even Node's", () => {
    const wrong = "// @ts-expect-error\nawait db.bucket<number>('n', { values: 'json' }).put('a', 'text');";
    const globals = 'declare const console: { log(...values: unknown[]): void };';
    writeFileSync(join(project, 'typed.ts'), [CLIENT_EXAMPLES[0], wrong, globals].join('\n'));
    const target = ['--module', 'nodenext', '--target', 'es2023', '--lib', 'es2023'];
    const args = [COMPILER, '--noEmit', '--strict', ...target, 'typed.ts'];
    expect(spawnSync('node', args, { cwd: project, encoding: 'utf8' })).toMatchObject({
      status: 0,
      stdout: '',
    });
  });
});

if (IS_LONG)
  it.skipIf(!IS_LINUX)(
    "the archive for Linux runs its README's example with no Node on the PATH",
    async () => {
      const name = `envelopedb-${version()}-linux-${process.arch}`;
      const [place, bin] = [join(root, 'with a space'), join(root, 'bin')];
      for (const path of [place, bin]) mkdirSync(path);
      run(place, 'tar', 'xzf', released(`${name}.tar.gz`));
      const cwd = join(place, name);
      symlinkSync(run(root, 'sh', '-c', 'command -v readlink').trim(), join(bin, 'readlink'));
      symlinkSync(join(cwd, 'bin/envelopedb'), join(bin, 'envelopedb'));
      const options = { cwd, env: { PATH: bin }, encoding: 'utf8' } as const;
      const shell = (line: string): string => spawnSync('/bin/sh', ['-c', line], options).stdout;
      expect(shell('envelopedb --version')).toBe(`${version()}\n`);
      expect(shell('runtime/node --version')).toBe(`${process.version}\n`);
      expect(shell(`runtime/node --print "require('koffi').version"`)).toMatch(/^\d/);
      expect(readFileSync(join(cwd, 'runtime/LICENSE'), 'utf8')).toMatch(/^Node\.js is licensed/);

      const [port] = await freePorts(1);
      const example = /```sh\n(.*?)\n```/s.exec(readFileSync(join(cwd, 'README.md'), 'utf8'))?.[1] ?? '';
      const [start, set, get] = example.replaceAll('9001', String(port)).split('\n');
      const server = spawn('/bin/sh', ['-c', `exec ${start}`], { ...options, stdio: 'ignore' });
      onTestFinished(() => void server.kill('SIGKILL'));
      await expect.poll(() => shell(set), { timeout: 60_000 }).toBe('OK\n');
      expect(shell(get)).toBe('hello\n');
      server.kill('SIGTERM');
      expect(await once(server, 'exit')).toEqual([0, null]);
    },
  );

describe('the release command', () => {
  it('refuses before it builds anything, and says why', async () => {
    const out = join(root, 'refused');
    const refusal = (args: string[], env = process.env) =>
      expect(buildRelease(out, args, { cwd: repository, env })).rejects;
    await refusal(['--only', 'wheel,crate'], { PATH: out }).toThrow(
      /cannot build wheel: `python3.*\ncannot build crate: `cargo/,
    );
    await refusal(['--only', 'client,linux', '--runtime', out]).toThrow(
      /cannot build linux: .*\n.*add --only client\n/,
    );
    const node22 = "--import=data:text/javascript,Object.defineProperty(process,'version',{value:'v22.9.0'})";
    if (IS_LINUX)
      await refusal(['--only', 'linux'], { ...process.env, NODE_OPTIONS: node22 }).toThrow('ships Node 26');
    await refusal(['--only', 'jar']).toThrow("not 'jar'");
    await refusal(['--out', repository]).toThrow('is not empty');
    expect(readdirSync(root)).not.toContain('refused');
  });

  if (IS_LONG)
    it.skipIf(!BUILDS_ALL)('builds all files by default', () => {
      expect(
        readdirSync(released(''))
          .sort()
          .map((name) => name.replace(version(), 'V')),
      ).toEqual([
        'SHA256SUMS',
        `envelopedb-V-linux-${process.arch}.tar.gz`,
        'envelopedb-V-py3-none-any.whl',
        'envelopedb-V.crate',
        'envelopedb-V.tgz',
        'envelopedb-client-V.tgz',
      ]);
    });
});

describe('the commands of the Dockerfile build a working program', { timeout: BUILD_MS }, () => {
  function expectImageOf(name: string, context: string): void {
    const image = join(root, `image-of-${name}`);
    expect(run(root, buildImage(context, image), 'config', 'server')).toContain('port = 8888');
    const packages = readdirSync(join(image, 'opt/envelopedb/node_modules'));
    expect([packages.includes('koffi'), packages.includes('typescript')]).toEqual([true, false]);
  }

  it('from a release', () => expectImageOf('release', join(root, 'release/node_modules/envelopedb')));

  it('from a package that was installed from a git URL', () =>
    expectImageOf('git', join(root, 'git/node_modules/envelopedb')));

  if (IS_LONG)
    it('from such a package that has never run', () =>
      expectImageOf('blocked', join(root, 'blocked/node_modules/envelopedb')));

  if (IS_LONG) it('from a clone', () => expectImageOf('clone', ROOT));
});
