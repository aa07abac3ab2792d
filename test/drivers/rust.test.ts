/** Checks the Rust driver with Rust's own tools, and installs it as its README says. */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { IS_LONG } from '../long.ts';
import { buildRelease } from '../package/release.ts';
import { ProcessCluster } from '../process/cluster.ts';
import { build, CRATE, run, toolchain } from './rust.ts';
import { isUsable } from './toolchain.ts';

const README = readFileSync(join(CRATE, 'README.md'), 'utf8');
const EXAMPLES = [...README.matchAll(/```rust\n(.*?)```/gs)].map((match) => match[1]);
/** The arguments of each `cargo add`: the driver, tokio, and serde for a later example. */
const ADDS = [...README.matchAll(/cargo (add [^#`\n]+)/g)].map((match) => match[1].trim().split(' '));

describe.skipIf(!isUsable(toolchain))('the Rust driver', { timeout: 900_000 }, () => {
  it('is formatted', async () => {
    await run('cargo', ['fmt', '--all', '--check']);
  });

  if (IS_LONG)
    it('passes its unit tests', async () => {
      // Several of them wait for the protocol's timers.
      const output = await run('cargo', ['test', '--locked', '--', '--test-threads=8']);
      expect(output).toMatch(/test result: ok\. [1-9]\d+ passed/);
    });

  it('passes clippy', async () => {
    await run('cargo', ['clippy', '--locked', '--workspace', '--all-targets', '--', '-D', 'warnings']);
  });

  if (IS_LONG)
    it('has current generated code', async () => {
      const generator = await build('generate', 'debug');
      const schema = execFileSync('npx', ['buf', 'build', '../../proto', '-o', '-'], { cwd: CRATE });
      const code = execFileSync(generator.command, { input: schema });
      const formatted = execFileSync('rustfmt', ['--edition', '2024'], { cwd: CRATE, input: code });
      expect(readFileSync(join(CRATE, 'src/proto.rs'), 'utf8')).toBe(formatted.toString());
    });

  if (IS_LONG)
    describe('in an empty project', () => {
      let cluster: ProcessCluster;
      let directory: string;

      beforeAll(async () => {
        directory = mkdtempSync(join(tmpdir(), 'envelopedb-rust-'));
        cluster = await ProcessCluster.prepare([], 1);
        cluster.start(cluster.ports[0]);
        await cluster.allAnswer();
      });

      afterAll(async () => {
        await cluster.stop();
        rmSync(directory, { recursive: true, force: true });
        forgetClones(basename(directory));
      });

      /** Makes a project, runs the commands in it, and then each example, which must print what its comments say. */
      async function tryOut(
        name: string,
        adds: string[][],
        examples: string[],
        bucket: string,
      ): Promise<void> {
        const project = join(directory, name);
        await run('cargo', ['new', '--vcs', 'none', project], directory);
        // With the same versions, the dependencies are built already.
        cpSync(join(CRATE, 'Cargo.lock'), join(project, 'Cargo.lock'));
        for (const add of adds) await run('cargo', add, project);
        for (const example of examples) {
          const code = example.replace(':9001"', `:9001/${bucket}"`).replace(':9001', `:${cluster.ports[0]}`);
          writeFileSync(join(project, 'src/main.rs'), code);
          const printed = [...example.matchAll(/println!.*; \/\/ (.*\n)/g)].map((match) => match[1]);
          expect(await run('cargo', ['run', '--quiet'], project)).toBe(printed.join(''));
        }
      }

      it("installs from a package, and runs all of the README's examples", async () => {
        const [crate] = await buildRelease(join(directory, 'release'), ['--only', 'crate']);
        await run('tar', ['xzf', crate], directory);
        const add = ['add', 'envelopedb', '--path', join(directory, basename(crate, '.crate'))];
        expect(EXAMPLES).toHaveLength(3);
        await tryOut('from-package', [add, ...ADDS.slice(1)], EXAMPLES, 'package');
      });

      it("installs from a git URL, and runs the README's first example", async () => {
        const repository = join(directory, basename(directory));
        mkdirSync(repository);
        const filter = (path: string): boolean => path !== join(CRATE, 'target');
        cpSync(CRATE, join(repository, 'clients/rust'), { recursive: true, filter });
        const author = [
          '-c',
          'user.name=Test',
          '-c',
          'user.email=test@example.com',
          '-c',
          'commit.gpgsign=false',
        ];
        for (const args of [['init'], ['add', '.'], [...author, 'commit', '-m', 'Add the driver']]) {
          await run('git', args, repository);
        }
        const add = ADDS[0].map((word) =>
          word.startsWith('https:') ? pathToFileURL(repository).href : word,
        );
        await tryOut('from-git', [add, ADDS[1]], EXAMPLES.slice(0, 1), 'git');
      });
    });
});

/** Cargo keeps a clone of each git dependency, named after the repository. */
function forgetClones(repository: string): void {
  for (const kind of ['db', 'checkouts']) {
    const clones = join(process.env.CARGO_HOME ?? join(homedir(), '.cargo'), 'git', kind);
    for (const name of existsSync(clones) ? readdirSync(clones) : []) {
      if (name.startsWith(`${repository}-`)) rmSync(join(clones, name), { recursive: true });
    }
  }
}
