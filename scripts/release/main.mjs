// `npm run release`: builds the release files and their checksums, and publishes nothing. It checks all toolchains first, and
// writes to the output folder only when every file is built. Without `--untested`, the release run must have passed.
import { createHash } from 'node:crypto';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { program } from 'commander';
import { stageClient } from './client_package.mjs';
import { buildLinuxArchive, inspectRuntime, SHIPPED_NODE } from './linux_archive.mjs';
import { packRelease } from './pack.mjs';
import { canRun, ROOT, readManifest, run } from './tools.mjs';

const { version } = readManifest(ROOT);
const TARBALL = `envelopedb-${version}.tgz`;

/** `check` throws if the part cannot be built on this machine. */
const PARTS = {
  server: {
    check: () => need('npm', '--version'),
    build: ({ scratch, out }) => cpSync(packServer(scratch), join(out, TARBALL)),
  },
  client: {
    check: () => need('npm', '--version'),
    build({ scratch, out }) {
      packServer(scratch);
      stageClient(join(scratch, 'client'));
      run('npm', ['pack', '--pack-destination', out], join(scratch, 'client'));
    },
  },
  wheel: {
    check: () => need('python3', '-m', 'pip', '--version'),
    build: ({ out }) =>
      run('python3', ['-m', 'pip', 'wheel', '--no-deps', '--wheel-dir', out, './clients/python']),
  },
  crate: {
    check: () => need('cargo', '--version'),
    build({ scratch, out }) {
      const options = ['--locked', '--allow-dirty', '--no-verify', '--target-dir', scratch];
      run('cargo', ['package', ...options], join(ROOT, 'clients/rust'));
      const name = `envelopedb-${version}.crate`;
      cpSync(join(scratch, 'package', name), join(out, name));
    },
  },
  linux: {
    check({ runtime }) {
      inspectRuntime(runtime);
      need('npm', '--version');
    },
    build: ({ runtime, scratch, out }) =>
      buildLinuxArchive({ tarball: packServer(scratch), runtime: inspectRuntime(runtime), scratch, out }),
  },
};

function need(...command) {
  if (!canRun(...command)) throw new Error(`\`${command.join(' ')}\` does not run`);
}

/** Builds `dist` afresh and packs it, once. Returns the file's path. */
function packServer(scratch) {
  if (!existsSync(join(scratch, TARBALL))) packRelease(join(scratch, TARBALL));
  return join(scratch, TARBALL);
}

function checkToolchains(names, options) {
  const problems = new Map();
  for (const name of names) {
    try {
      PARTS[name].check(options);
    } catch (error) {
      problems.set(name, `cannot build ${name}: ${error.message}`);
    }
  }
  if (problems.size === 0) return;
  const others = names.filter((name) => !problems.has(name));
  const advice = others.length === 0 ? [] : [`to build the others, add --only ${others}`];
  throw new Error([...problems.values(), ...advice].join('\n'));
}

/** In the format of `sha256sum`. */
function checksumsOf(folder) {
  const digestOf = (name) =>
    createHash('sha256')
      .update(readFileSync(join(folder, name)))
      .digest('hex');
  return readdirSync(folder)
    .sort()
    .map((name) => `${digestOf(name)}  ${name}\n`)
    .join('');
}

async function checkReleaseRun() {
  const { requiredSteps } = await import('../../test/runner/plans.ts');
  const { releaseRefusal } = await import('../../test/runner/release_record.ts');
  const refusal = releaseRefusal(ROOT, requiredSteps(ROOT));
  if (refusal !== null) throw new Error(`${refusal}\nto build the files for your own use, add --untested`);
}

async function release({ out: destination, only, runtime, untested }) {
  const names = [...new Set(only.split(','))];
  const unknown = names.find((name) => !Object.hasOwn(PARTS, name));
  if (unknown !== undefined) throw new Error(`--only takes some of ${Object.keys(PARTS)}, not '${unknown}'`);
  if (existsSync(destination) && readdirSync(destination).length > 0)
    throw new Error(`${destination} is not empty: remove it, or name another folder with --out`);
  if (!untested) await checkReleaseRun();
  checkToolchains(names, { runtime });
  const scratch = mkdtempSync(join(tmpdir(), 'envelopedb-release-'));
  try {
    const out = join(scratch, 'out');
    mkdirSync(out);
    for (const name of names) {
      process.stderr.write(`building ${name}\n`);
      PARTS[name].build({ runtime, scratch, out });
    }
    const checksums = checksumsOf(out);
    writeFileSync(join(out, 'SHA256SUMS'), checksums);
    // The wheel is written for its owner alone.
    for (const name of readdirSync(out)) chmodSync(join(out, name), 0o644);
    cpSync(out, destination, { recursive: true });
    process.stdout.write(checksums);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

program
  .name('npm run release --')
  .option('--out <DIR>', 'A new or empty folder', 'release')
  .option('--only <LIST>', 'The parts to build', Object.keys(PARTS).join())
  .option('--untested', 'Build even if `npm run test:long` has not passed at this commit')
  .option(
    '--runtime <FILE>',
    `The Node binary for the Linux archive (default: the running one, if it is Node ${SHIPPED_NODE})`,
  );

try {
  await release(program.parse().opts());
} catch (error) {
  process.stderr.write(`release: ${error.message}\n`);
  process.exitCode = 1;
}
