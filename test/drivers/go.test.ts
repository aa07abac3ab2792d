/** Checks the Go driver with Go's own tools, and installs it in each way that its README names. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { IS_LONG } from '../long.ts';
import { eventually, ProcessCluster } from '../process/cluster.ts';
import { GOFLAGS, MODULE_DIRECTORY, run, toolchain } from './go.ts';
import { isUsable } from './toolchain.ts';

const MODULE = 'envelopedb.example/envelopedb';
const REPOSITORY = join(MODULE_DIRECTORY, '../..');
const README = readFileSync(join(MODULE_DIRECTORY, 'README.md'), 'utf8');

function blocks(language: string): string[] {
  return [...README.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 'gs'))].map((match) => match[1]);
}

/** The comments after an example's `fmt.Println` calls give its output. */
function outputOf(source: string): string {
  return [...source.matchAll(/fmt\.Println.* \/\/ (.*\n)/g)].map((match) => match[1]).join('');
}

/** Appends the later examples to the first one's `main`. */
function allExamples(): string {
  const [program, ...fragments] = blocks('go');
  const calls = fragments.map(
    (fragment) => `if err := func() error {\n${fragment}return nil\n}(); err != nil { log.Fatal(err) }\n`,
  );
  return `${program.replace('"fmt"', '"errors"\n"fmt"\n"time"').replace(/}\n$/, '')}${calls.join('')}}\n`;
}

describe.skipIf(!isUsable(toolchain))('the Go driver', () => {
  let directory: string;
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'envelopedb-go-'));
    return () => rmSync(directory, { recursive: true, force: true });
  });

  it('satisfies gofmt and go vet', async () => {
    expect(await run('gofmt', ['-l', '.'])).toBe('');
    await run('go', ['vet', './...']);
    await run('go', ['vet', './...'], join(MODULE_DIRECTORY, 'bench'));
  });

  it('passes its unit tests, in the long run under the race detector', async () => {
    // That detector needs its own build of the standard library.
    await run('go', ['test', ...(IS_LONG ? ['-race'] : []), '-vet=off', '-count=1', '.']);
  });

  it('has current generated code', async () => {
    await run(join(REPOSITORY, 'node_modules/.bin/buf'), ['generate', '--output', directory]);
    const read = (root: string): string => readFileSync(join(root, 'internal/pb/envelopedb.pb.go'), 'utf8');
    expect(read(MODULE_DIRECTORY), 'run `go generate` in clients/go').toBe(read(directory));
  });

  describe('in an empty project', () => {
    let cluster: ProcessCluster;
    /** A GOPROXY of files with the driver's dependencies, so that no install asks any host. */
    let dependencies: string;
    /** The environment of an install. It has its own module cache, because the driver's version stays the same. */
    let offline: NodeJS.ProcessEnv;

    beforeAll(async () => {
      cluster = await ProcessCluster.prepare([], 1);
      cluster.start(cluster.ports[0]);
      // This also downloads what the dependencies' tests need, as the tidy of an install does.
      await run('go', ['mod', 'tidy', '-diff']);
      const cache = (await run('go', ['env', 'GOMODCACHE'])).trim();
      dependencies = pathToFileURL(join(cache, 'cache/download')).href;
      offline = {
        GOPROXY: dependencies,
        GOPRIVATE: '',
        GONOPROXY: '',
        GOSUMDB: 'off',
        GOMODCACHE: join(directory, 'modules'),
        GOFLAGS: `${GOFLAGS} -modcacherw`,
        GIT_ALLOW_PROTOCOL: 'file',
      };
      await eventually('an answer of the node', 60_000, () => cluster.info(cluster.ports[0]));
    });
    afterAll(() => cluster?.stop());

    async function expectToRun(source: string, install: string, env: NodeJS.ProcessEnv = {}): Promise<void> {
      const project = mkdtempSync(join(directory, 'project-'));
      writeFileSync(join(project, 'main.go'), source.replace(':9001', `:${cluster.ports[0]}`));
      const script = `go mod init app\n${install}\ngo run .`;
      expect(await run('sh', ['-ec', script], project, { ...offline, ...env })).toBe(outputOf(source));
    }

    /** Commits the working tree's driver to a new repository, in the real layout. */
    async function commitDriver(repository: string): Promise<string> {
      cpSync(MODULE_DIRECTORY, join(repository, 'clients/go'), { recursive: true });
      const settings = ['user.name=test', 'user.email=test@envelopedb.example', 'commit.gpgsign=false'];
      await run('git', ['init', '--initial-branch=main'], repository);
      await run('git', ['add', '.'], repository);
      await run('git', [...settings.flatMap((one) => ['-c', one]), 'commit', '-m', 'Add'], repository);
      return repository;
    }

    it("installs from a path, and runs all the README's examples", async () => {
      await expectToRun(allExamples(), blocks('sh')[0].replace('PATH/envelopedb', '"$REPOSITORY"'), {
        REPOSITORY,
      });
    });

    if (IS_LONG)
      it('installs from a git URL', async () => {
        const hosts = join(directory, 'hosts');
        await commitDriver(join(hosts, 'git.example/envelopedb.git'));
        // Go accepts only URLs of hosts. Git turns every https URL into a local one, and refuses other schemes.
        await expectToRun(blocks('go')[0], blocks('sh')[1].replaceAll('HOST', 'git.example'), {
          GIT_ALLOW_PROTOCOL: 'file:https',
          GIT_CONFIG_COUNT: '1',
          GIT_CONFIG_KEY_0: `url.${pathToFileURL(hosts).href}/.insteadOf`,
          GIT_CONFIG_VALUE_0: 'https://',
        });
      });

    if (IS_LONG)
      it('installs from a module zip in a proxy', async () => {
        const proxy = join(directory, 'proxy');
        const versions = join(proxy, MODULE, '@v');
        mkdirSync(versions, { recursive: true });
        writeFileSync(join(versions, 'v1.0.0.info'), '{"Version":"v1.0.0"}');
        cpSync(join(MODULE_DIRECTORY, 'go.mod'), join(versions, 'v1.0.0.mod'));
        const zip = [`--prefix=${MODULE}@v1.0.0/`, `--output=${join(versions, 'v1.0.0.zip')}`];
        const repository = await commitDriver(join(directory, 'repository'));
        await run('git', ['archive', ...zip, 'HEAD:clients/go', '.', ':!bench'], repository);
        await expectToRun(blocks('go')[0], `go get ${MODULE}@v1.0.0`, {
          GOPROXY: `${pathToFileURL(proxy).href},${dependencies}`,
        });
      });
  });
});
