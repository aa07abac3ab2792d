/** Makes JavaScript of sources where there is no compiler: their types are taken out, and nothing else is changed. */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';

/** A module of the package that another one names. */
const SPECIFIER = /((?:\bfrom |\bimport[ (])'\.[^']*)\.ts'/g;

/**
 * Makes `dist/PART` of `PART`, whole or not at all, whoever else does so at the same time.
 * @param {string} root The package's directory.
 */
export function strip(root, part) {
  const transform = loadTransform(root);
  const target = join(root, 'dist', part);
  const staleMs = madeAtMs(target);
  const beganAt = new Date();
  const draft = makeDraft(root);
  try {
    // Types are the compiler's to make: those that there are are kept.
    if (staleMs > 0) cpSync(target, draft, { recursive: true, filter: isTypesOrFolder });
    cpSync(join(root, part), draft, { recursive: true });
    for (const name of readdirSync(draft, { recursive: true })) {
      if (!name.endsWith('.ts') || name.endsWith('.d.ts')) continue;
      const file = join(draft, name);
      const { code } = transform(readFileSync(file, 'utf8'), { mode: 'strip-only', module: true });
      writeFileSync(file.replace(/\.ts$/, '.js'), code.replaceAll(SPECIFIER, "$1.js'"));
      rmSync(file);
    }
    // By this it is told whether a source is newer.
    utimesSync(draft, beganAt, beganAt);
    replace(target, draft, staleMs);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

function isTypesOrFolder(path) {
  return path.endsWith('.d.ts') || statSync(path).isDirectory();
}

/** @param {number} staleMs When the one that is to be replaced was made; 0: there was none. */
function replace(target, draft, staleMs) {
  const before = `${draft}.before`;
  // Another process may have been faster, and is using its own by now.
  if (madeAtMs(target) !== staleMs) return;
  if (staleMs > 0) renameSync(target, before);
  try {
    renameSync(draft, target);
  } catch (error) {
    if (madeAtMs(target) === 0) throw error;
  }
  rmSync(before, { recursive: true, force: true });
}

function madeAtMs(target) {
  return statSync(target, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

function makeDraft(root) {
  try {
    mkdirSync(join(root, 'dist'), { recursive: true });
    return mkdtempSync(join(root, 'dist', '.draft-'));
  } catch (cause) {
    throw new Error(
      `envelopedb was installed without being built, and ${root} cannot be written to: run \`npx envelopedb --version\` once as a user who may`,
      { cause },
    );
  }
}

function loadTransform(root) {
  try {
    return createRequire(join(root, 'package.json'))('@swc/wasm-typescript').transformSync;
  } catch (cause) {
    throw new Error(`envelopedb in ${root} lacks its dependencies: run \`npm install\` there`, { cause });
  }
}
