/**
 * `tools/package-lock.json` is the part of the project's lock file that a build needs. `entry/build_apart.js` installs it. Run
 * this file with Node after the project's lock file has changed.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../sim/root.ts';

export const TOOLS_LOCK = join(ROOT, 'scripts/build/tools/package-lock.json');

/** What makes the bundles and the declarations. */
const TOOLS =
  '@types/ms @types/node @types/progress @types/seedrandom abstract-level esbuild rolldown typescript';
/** What the bundles, the console and the playground contain, besides the package's `dependencies`. */
const LIBRARIES = `@aws-sdk/client-s3 @msgpack/msgpack @noble/hashes @orama/stemmers @platformatic/kafka @smithy/core acorn
  buffer chrono-node commander crc-32 double-metaphone echarts fastest-levenshtein import-meta-resolve marked moment-timezone ms
  porter2 preact pretty-bytes pretty-ms progress prom-client re2js rou3 seedrandom smol-toml string-width tar
  unicode-case-folding`;

/** Libraries ask for these, and no bundle has them. */
const UNUSED = /^(ajv|ajv-draft-04|avsc|lodash|protobufjs)$/;

type Versions = Record<string, string>;

interface LockedPackage {
  readonly dependencies?: Versions;
  readonly devDependencies?: Versions;
  readonly optionalDependencies?: Versions;
  readonly peerDependencies?: Versions;
  readonly integrity?: string;
  readonly peerDependenciesMeta?: Record<string, { optional?: boolean }>;
}

export type LockedPackages = Record<string, LockedPackage>;

/** The path at which Node finds `name` from the package at `from`: in that folder or a parent. */
export function lockedPath(packages: LockedPackages, from: string, name: string): string | undefined {
  for (let folder = from; ; folder = folder.slice(0, Math.max(0, folder.lastIndexOf('node_modules/') - 1))) {
    const path = `${folder && `${folder}/`}node_modules/${name}`;
    if (path in packages) return path;
    if (folder === '') return undefined;
  }
}

export function toolsLock(): string {
  const lock = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8'));
  const names = `${TOOLS} ${LIBRARIES}`.split(/\s+/).sort();
  const devDependencies = Object.fromEntries(
    names.map((name) => [name, lock.packages[''].devDependencies[name]]),
  );
  const all: LockedPackages = JSON.parse(
    JSON.stringify({ ...lock.packages, '': { ...lock.packages[''], devDependencies } }),
    (name, value) => (UNUSED.test(name) ? undefined : value),
  );
  const reached = new Set(['']);
  // The loop also visits the packages that it adds.
  for (const path of reached)
    for (const name of needsOf(all[path])) reached.add(lockedPath(all, path, name) ?? '');
  const packages = Object.fromEntries(Object.entries(all).filter(([path]) => reached.has(path)));
  return `${JSON.stringify({ ...lock, packages }, null, 2)}\n`;
}

function needsOf(locked: LockedPackage): string[] {
  const peers = Object.keys(locked.peerDependencies ?? {});
  return [
    ...Object.keys({ ...locked.dependencies, ...locked.devDependencies, ...locked.optionalDependencies }),
    ...peers.filter((name) => !locked.peerDependenciesMeta?.[name]?.optional),
  ];
}

if (import.meta.main) writeFileSync(TOOLS_LOCK, toolsLock());
