/** Fetches a certain release of Node, for tests that depend on its version. npm has Node's own builds for Linux. */
import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const CACHE = fileURLToPath(new URL('../node_modules/.cache/nodes', import.meta.url));
const INSTALL = ['install', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];

export const HAS_NODE_RELEASES = process.platform === 'linux';

/** Returns the path of the executable. */
export async function nodeRelease(version: string): Promise<string> {
  const [directory, name] = [join(CACHE, version), `node-linux-${process.arch}`];
  mkdirSync(directory, { recursive: true });
  await promisify(execFile)('npm', [...INSTALL, '--prefix', directory, `${name}@${version}`]);
  return join(directory, 'node_modules', name, 'bin/node');
}
