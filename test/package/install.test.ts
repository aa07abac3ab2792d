/**
 * The package as npm installs it from a git URL, a folder and a release, with install scripts blocked. npm takes the
 * dependencies from its cache, or from the registry.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { buildImage } from '../deploy/image.ts';
import { IS_LONG } from '../long.ts';
import { ROOT } from './consumer.ts';
import { DRIVER_EXAMPLES, FIRST_EXAMPLE_PRINTS, withNode } from './driver_examples.ts';

const TRACKED = [
  '.dockerignore',
  'deploy',
  'docs',
  'entry',
  'scripts',
  'sim',
  'src',
  'LICENSE',
  'README.md',
  'tsconfig.json',
];
const PROGRAM = `import { open } from 'envelopedb';
  const db = await open('./data');
  const users = db.bucket('users', { values: 'json' });
  await users.put('alice', { score: 100 });
  await db.compact();
  console.log(users.get('alice').score, db.stats().tables);
  await db.close();`;

let root = '';
let repository = '';

function run(directory: string, command: string, ...args: string[]): string {
  return execFileSync(command, args, { cwd: directory, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
}

/** @returns the directory of a project with the package installed. */
function install(name: string, from: string): string {
  const project = join(root, name);
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  run(project, 'npm', 'install', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', from);
  writeFileSync(join(project, 'program.js'), PROGRAM);
  return project;
}

/** The count includes the package itself. */
function expectFewPackages(project: string): void {
  const installed = run(project, 'npm', 'ls', '--all', '--parseable').trim().split('\n').slice(1);
  expect(installed.length, installed.join('\n')).toBeLessThanOrEqual(28);
}

function expectDriverToRun(project: string): Promise<void> {
  return withNode((aimed) => {
    writeFileSync(join(project, 'driver.js'), aimed(DRIVER_EXAMPLES[0]));
    expect(run(project, 'node', 'driver.js')).toBe(FIRST_EXAMPLE_PRINTS);
  });
}

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'envelopedb-install-'));
  repository = join(root, 'repository');
  for (const name of [...TRACKED, 'tsconfig.build.json']) {
    cpSync(join(ROOT, name), join(repository, name), { recursive: true });
  }
  // The step 'types' has checked the sources, and `build.test.ts` checks the declarations.
  const build = join(repository, 'tsconfig.build.json');
  writeFileSync(build, readFileSync(build, 'utf8').replace('"noEmit": false', '"noCheck": true, $&'));
  // For a git URL npm would install 200 MB of development tools, although it uses none with scripts blocked.
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as object;
  writeFileSync(
    join(repository, 'package.json'),
    JSON.stringify({ ...manifest, devDependencies: {} }, null, 2),
  );
});

afterAll(() => rmSync(root, { recursive: true }), 60_000);

describe('the package with install scripts blocked', () => {
  it.skipIf(spawnSync('git', ['--version']).status !== 0)(
    'runs from a git URL',
    async () => {
      run(repository, 'git', 'init', '--quiet', '--initial-branch=main');
      run(repository, 'git', 'add', '.');
      const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost'];
      run(repository, 'git', ...author, 'commit', '--quiet', '--message=All');
      const project = install('git', `git+file://${repository}`);
      expect(run(project, 'node', 'program.js')).toBe('100 1\n');
      expect(run(project, 'node', 'program.js')).toBe('100 1\n');
      expect(run(project, 'node_modules/.bin/envelopedb', '--version')).toMatch(/^\d+\.\d+\.\d+\n$/);
      const simulate = "import('envelopedb/sim').then(({ runSeed }) => console.log(typeof runSeed))";
      expect(run(project, 'node', '--eval', simulate)).toBe('function\n');
      expect(run(project, 'node_modules/.bin/envelopedb', 'sim', '--help')).toContain('npx envelopedb sim');
      expectFewPackages(project);
      await expectDriverToRun(project);
    },
    120_000,
  );

  it('runs from a folder whose dependencies are installed, and follows its sources', () => {
    symlinkSync(join(ROOT, 'node_modules'), join(repository, 'node_modules'));
    const project = install('folder', repository);
    expect(run(project, 'node', 'program.js')).toBe('100 1\n');
    const source = join(repository, 'src/codec/encoding.ts');
    const text = readFileSync(source, 'utf8');
    writeFileSync(source, text.replace('JSON.parse(text)', '({ score: 7 })'));
    expect(run(project, 'node', 'program.js')).toBe('7 1\n');
    writeFileSync(source, text);
  });

  it('stops cleanly on a signal that arrives while it compiles its sources', () => {
    rmSync(join(repository, 'dist'), { recursive: true, force: true });
    const signal = `import fs from 'node:fs'; import module from 'node:module';
      const { mkdtempSync } = fs;
      fs.mkdtempSync = (prefix) => process.kill(process.pid, 'SIGTERM') && mkdtempSync(prefix);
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
      timeout: 100_000,
      killSignal: 'SIGKILL',
    });
    expect([status, stderr]).toEqual([0, expect.stringContaining('stopping cause=SIGTERM')]);
  });

  it('runs from a release, which contains no sources and needs no build tools', async () => {
    const manifest = readFileSync(join(repository, 'package.json'), 'utf8');
    rmSync(join(repository, 'dist'), { recursive: true, force: true });
    mkdirSync(join(repository, 'deploy/tls'), { recursive: true });
    writeFileSync(join(repository, 'deploy/tls/ca.key'), 'of a trial with Docker Compose');
    run(repository, 'npm', 'pack', '--pack-destination', root);
    expect(readFileSync(join(repository, 'package.json'), 'utf8')).toBe(manifest);
    const { version } = JSON.parse(manifest) as { version: string };
    const project = install('release', join(root, `envelopedb-${version}.tgz`));
    expect(run(project, 'node', 'program.js')).toBe('100 1\n');
    const installed = readdirSync(join(project, 'node_modules/envelopedb')).sort();
    expect(installed).toEqual([
      '.dockerignore',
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
      'kubernetes.yaml',
      'sidecar.yaml',
      'systemd',
      'users.txt',
    ]);
    expect(readdirSync(join(project, 'node_modules'))).toContain('@msgpack');
    expect(readdirSync(join(project, 'node_modules'))).not.toContain('@swc');
    expectFewPackages(project);
    await expectDriverToRun(project);
  });
});

describe('the commands of the Dockerfile build a working program', () => {
  function expectImageOf(name: string, context: string): void {
    const image = join(root, `image-of-${name}`);
    expect(run(root, buildImage(context, image), 'config', 'server')).toContain('port = 8888');
    const packages = readdirSync(join(image, 'opt/envelopedb/node_modules'));
    expect([packages.includes('koffi'), packages.includes('typescript')]).toEqual([true, false]);
  }

  it(
    'from a release',
    () => expectImageOf('release', join(root, 'release/node_modules/envelopedb')),
    300_000,
  );

  it.skipIf(!IS_LONG)('from a package that was installed from a git URL and has never run', () => {
    const context = join(root, 'git/node_modules/envelopedb');
    rmSync(join(context, 'dist'), { recursive: true });
    expectImageOf('git', context);
  });

  it.skipIf(!IS_LONG)('from a clone, after installing the build tools', () => expectImageOf('clone', ROOT));
});
