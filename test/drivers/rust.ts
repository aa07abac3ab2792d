/** Builds the Rust driver's programs. All builds share one target directory, which Cargo locks while it writes. */
import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cacheOf, type Program, type Toolchain } from './toolchain.ts';

export const CRATE = fileURLToPath(new URL('../../clients/rust', import.meta.url));
export const TARGET = process.env.CARGO_TARGET_DIR || join(cacheOf('rust'), 'target');

/** Debug information and incremental builds only make a cold build slower. */
const ENVIRONMENT = { CARGO_TARGET_DIR: TARGET, CARGO_PROFILE_DEV_DEBUG: 'false', CARGO_INCREMENTAL: '0' };

/** Runs a program and returns its output. If it fails, the error holds all that it printed. */
export async function run(command: string, args: readonly string[], cwd = CRATE): Promise<string> {
  const options = { cwd, env: { ...process.env, ...ENVIRONMENT }, maxBuffer: 1 << 26 };
  return await new Promise((resolve, reject) => {
    execFile(command, args, options, (error, stdout) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${error.message}\n${stdout}`));
    });
  });
}

/** Builds a program of `clients/rust/tools`. */
export async function build(tool: string, profile: 'debug' | 'release'): Promise<Program> {
  const name = `envelopedb-${tool}`;
  await run('cargo', ['build', '--locked', '-p', name, ...(profile === 'release' ? ['--release'] : [])]);
  return { command: join(TARGET, profile, name), args: [] };
}

export const toolchain: Toolchain = {
  name: 'rust',
  missing: () =>
    ['cargo', 'cc', 'rustfmt', 'cargo-clippy'].find((name) => spawnSync(name, ['--version']).status !== 0) ??
    null,
  agents: async () => ({ rust: await build('agent', 'debug') }),
  load: async () => await build('load', 'release'),
};
