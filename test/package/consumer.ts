/** A project with the built package installed: packed, then unpacked into its `node_modules`. Nothing is downloaded. */
import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type BuildOptions, buildSync } from 'esbuild';
import { releaseManifest } from '../../scripts/release_manifest.mjs';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

export class Consumer {
  readonly #directory = mkdtempSync(join(tmpdir(), 'envelopedb-consumer-'));

  /** Requires `dist` to be built. */
  constructor() {
    const release = join(this.#directory, 'release');
    for (const name of ['dist', 'docs', 'LICENSE', 'README.md']) {
      cpSync(join(ROOT, name), join(release, name), { recursive: true });
    }
    const manifest = releaseManifest(readFileSync(join(ROOT, 'package.json'), 'utf8'));
    writeFileSync(join(release, 'package.json'), manifest);
    const packed = this.#run('npm', ['pack', release, '--ignore-scripts', '--json', '--offline']);
    rmSync(release, { recursive: true });
    const [{ filename }] = JSON.parse(packed) as { filename: string }[];
    mkdirSync(join(this.#directory, 'node_modules/envelopedb'), { recursive: true });
    this.#run('tar', ['-xzf', filename, '-C', 'node_modules/envelopedb', '--strip-components=1']);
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
