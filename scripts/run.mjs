// Runs one of the project's programs from a fresh clone: installs the locked packages first when they are
// missing or older than the lock file, then becomes that program. In the same process: a signal, or its end, is then that
// of the program, with nobody in between who would have to pass it on.
import { spawnSync } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { endWithNpm } from './end_with_npm.mjs';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const [entry, ...args] = process.argv.slice(2);

function installIsCurrent() {
  const installed = join(root, 'node_modules', '.package-lock.json');
  const wanted = join(root, 'package-lock.json');
  if (!existsSync(installed)) return false;
  return statSync(installed).mtimeMs >= statSync(wanted).mtimeMs;
}

if (!installIsCurrent()) {
  process.stderr.write('installing the locked packages (once)\n');
  // No package may run an install script: everything that is needed ships inside the packages.
  const npm = process.env.npm_execpath;
  const command = npm ? process.execPath : 'npm';
  const install = ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'];
  const result = spawnSync(command, npm ? [npm, ...install] : install, {
    cwd: root,
    stdio: ['ignore', 2, 2],
  });
  if (result.status !== 0) process.exit(result.status ?? 1);
}

process.argv.splice(1, process.argv.length, join(root, entry), ...args);
endWithNpm();
// `envelopedb` runs the bundles, as the package does.
if (entry !== 'entry/cli.js') {
  const loader = import.meta.resolve('tsx');
  // As if Node had been started so: what the program starts in its turn is given these options.
  process.execArgv.push('--import', loader);
  await import(loader);
}
await import(pathToFileURL(process.argv[1]).href);
