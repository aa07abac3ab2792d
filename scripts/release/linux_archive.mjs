// The archive for Linux: the npm package, its dependencies as the lock file installed them here, and a Node binary.
import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { createSync, extractSync } from 'tar';
import { ROOT, readManifest, run } from './tools.mjs';

/** The major version in the archive, as in deploy/Dockerfile. Writes are cheaper on it than on the oldest that we support. */
export const SHIPPED_NODE = 26;
/** Where Node's own archives and packages of them keep the license, from the binary's folder. */
const LICENSES = ['../LICENSE', '../share/doc/node/LICENSE', '../share/doc/nodejs/LICENSE'];
const DESCRIBE = `JSON.stringify({ version: process.version, target: process.platform + '-' + process.arch,
  isShared: Object.entries(process.config.variables).some(([name, value]) => /^node_shared/.test(name) && value === true) })`;
const LAUNCHER = `#!/bin/sh
self=$(readlink -f "$0")
root=\${self%/bin/*}
exec "$root/runtime/node" "$root/dist/src/cli/main.js" "$@"
`;

/** Checks that a Node binary can go into the archive. @throws Error that says why not. */
export function inspectRuntime(named) {
  const path = named ?? process.execPath;
  if (process.platform !== 'linux') throw new Error('it can only be built on Linux');
  if (!existsSync(path)) throw new Error(`${path} does not exist`);
  const binary = realpathSync(path);
  const { version, target, isShared } = JSON.parse(run(binary, ['--print', DESCRIBE]));
  const advice = "name bin/node of one of Node's own archives with --runtime";
  if (named === undefined && !version.startsWith(`v${SHIPPED_NODE}.`))
    throw new Error(`the archive ships Node ${SHIPPED_NODE}, and this is ${version}: ${advice}`);
  const oldest = readManifest(ROOT).engines.node.replace('>=', 'v');
  if (version.localeCompare(oldest, 'en', { numeric: true }) < 0)
    throw new Error(`${binary} is ${version}, older than ${oldest}: ${advice}`);
  // koffi's binary is the one that was installed for this machine.
  if (target !== `linux-${process.arch}`) throw new Error(`${binary} is for ${target}, not for this machine`);
  if (isShared) throw new Error(`${binary} needs its distribution's libraries: ${advice}`);
  const license = LICENSES.map((place) => join(dirname(binary), place)).find(
    (file) => existsSync(file) && readFileSync(file, 'utf8').startsWith('Node.js is licensed'),
  );
  if (license === undefined) throw new Error(`${binary} has no LICENSE beside it: ${advice}`);
  return { binary, license, version, target };
}

/** @param tarball The npm package. */
export function buildLinuxArchive({ tarball, runtime, scratch, out }) {
  const folder = join(scratch, `envelopedb-${readManifest(ROOT).version}-${runtime.target}`);
  mkdirSync(join(folder, 'bin'), { recursive: true });
  extractSync({ file: tarball, cwd: folder, strip: 1 });
  copyDependencies(readManifest(folder), ROOT, folder);
  cpSync(runtime.binary, join(folder, 'runtime/node'));
  cpSync(runtime.license, join(folder, 'runtime/LICENSE'));
  writeFileSync(join(folder, 'bin/envelopedb'), LAUNCHER);
  const readme = readFileSync(new URL('linux_readme.md', import.meta.url), 'utf8');
  writeFileSync(join(folder, 'README.md'), readme.replace('NODE_VERSION', runtime.version));
  // The builder's umask must not keep a service's user out.
  for (const program of ['bin/envelopedb', 'runtime/node']) chmodSync(join(folder, program), 0o755);
  run('chmod', ['-R', 'a+rX', folder]);
  const name = basename(folder);
  createSync({ file: join(out, `${name}.tar.gz`), cwd: scratch, gzip: true, portable: true }, [name]);
}

/** Copies what the package in `from` depends on, each to the place that it has in the project. */
function copyDependencies({ dependencies = {}, optionalDependencies = {} }, from, folder) {
  for (const name of Object.keys({ ...dependencies, ...optionalDependencies })) {
    const source = findInstalled(name, from);
    if (source === null) {
      // The optional packages of a dependency are those of other platforms.
      if (from !== ROOT && name in optionalDependencies) continue;
      throw new Error(`${name} is not installed: run npm ci`);
    }
    const target = join(folder, relative(ROOT, source));
    if (existsSync(target)) continue;
    const filter = (path) => path !== join(source, 'node_modules');
    cpSync(source, target, { recursive: true, dereference: true, filter });
    copyDependencies(readManifest(source), source, folder);
  }
}

function findInstalled(name, from) {
  const place = join(from, 'node_modules', name);
  if (existsSync(place)) return place;
  return relative(ROOT, from) === '' ? null : findInstalled(name, dirname(from));
}
