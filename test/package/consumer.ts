/** A project with the built package installed: its tarball is unpacked into its `node_modules`. Nothing is downloaded. */
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type BuildOptions, buildSync } from 'esbuild';
import { IS_BUILT, LOADER, TARBALL } from '../loader.ts';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

let isBuilt = IS_BUILT;

/** Builds `dist` and packs it, unless this run has done so. Without the runner, run one such file at a time. */
export function buildOnce(): void {
  if (!isBuilt) execFileSync(process.execPath, ['--import', LOADER, 'test/build.ts'], { cwd: ROOT });
  isBuilt = true;
}

export class Consumer {
  readonly #directory = mkdtempSync(join(tmpdir(), 'envelopedb-consumer-'));

  constructor() {
    buildOnce();
    mkdirSync(this.pathOf('node_modules/envelopedb'), { recursive: true });
    this.#run('tar', ['-xzf', TARBALL, '-C', 'node_modules/envelopedb', '--strip-components=1']);
    const manifest = readFileSync(this.pathOf('node_modules/envelopedb/package.json'), 'utf8');
    const { bin, dependencies, optionalDependencies } = JSON.parse(manifest) as {
      bin: { envelopedb: string };
      dependencies: object;
      optionalDependencies: object;
    };
    for (const name of Object.keys({ ...dependencies, ...optionalDependencies })) this.install(name);
    this.link('envelopedb', `envelopedb/${bin.envelopedb}`);
    writeFileSync(join(this.#directory, 'package.json'), '{ "type": "module" }');
  }

  /** Makes one of this repository's dependencies available to the project. */
  install(name: string, from = join(ROOT, 'node_modules')): void {
    const place = join(this.#directory, 'node_modules', name);
    mkdirSync(dirname(place), { recursive: true });

    symlinkSync(join(from, name), place);
  }

  /** Makes a package's command available to `npx`. */
  link(command: string, program: string): void {
    mkdirSync(this.pathOf('node_modules/.bin'), { recursive: true });
    chmodSync(this.pathOf(`node_modules/${program}`), 0o755);

    symlinkSync(`../${program}`, this.pathOf(`node_modules/.bin/${command}`));
  }

  pathOf(name: string): string {
    return join(this.#directory, name);
  }

  /** Runs a command line as a user would. `npx` may download nothing. */
  shell(line: string): { status: number | null; output: string } {
    const inherited = Object.entries(process.env).filter(([name]) => !/^(VITEST|npm_)/.test(name));
    const env = { ...Object.fromEntries(inherited), npm_config_offline: 'true', NO_COLOR: '1' };
    const { status, stdout, stderr } = spawnSync(line, {
      cwd: this.#directory,
      shell: true,
      env,
      encoding: 'utf8',
    });
    return { status, output: stdout + stderr };
  }

  /** Runs a program and returns its output. @throws Error with the whole output when it fails. */
  run(name: string, text: string): string {
    writeFileSync(join(this.#directory, name), text);
    return this.#run(process.execPath, [name]);
  }

  /** Like `run`, but bundles the program first and runs it in a separate directory. */
  runBundled(name: string, text: string, options: BuildOptions): string {
    const entry = join(this.#directory, name);
    writeFileSync(entry, text);
    const outfile = `bundled/${name}.${options.format === 'cjs' ? 'cjs' : 'mjs'}`;
    buildSync({
      absWorkingDir: this.#directory,
      entryPoints: [entry],
      bundle: true,
      platform: 'node',
      logLevel: 'silent',
      outfile,
      ...options,
    });
    return this.#run(process.execPath, [outfile]);
  }

  /**
   * Type-checks files.
   * @param files The source texts by file name.
   * @param types The packages whose global types the compiler loads.
   * @throws Error with the compiler's errors, including those in the declarations of packages.
   */
  check(files: Readonly<Record<string, string>>, types: 'node' | 'none' = 'node'): void {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(this.#directory, name), text);
    const compiler = join(ROOT, 'node_modules/typescript/bin/tsc');
    const target = ['--module', 'nodenext', '--target', 'es2023', '--lib', 'es2023'];
    const options = ['--noEmit', '--strict', ...target, ...(types === 'node' ? ['--types', 'node'] : [])];
    this.#run(process.execPath, [compiler, ...options, ...Object.keys(files)]);
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true });
  }

  #run(command: string, args: readonly string[]): string {
    const { status, stdout, stderr } = spawnSync(command, args, { cwd: this.#directory, encoding: 'utf8' });
    if (status !== 0) throw new Error(`${command} ${args.join(' ')}: ${status}\n${stdout}\n${stderr}`);
    return stdout;
  }
}
