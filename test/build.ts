/**
 * `build.ts DIRECTORY` compiles `envelopedb` for the tests, to `dist/src/cli/main.js` in that directory. Beside it goes
 * `bundled.js`, the same program, which starts in half the time.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { writeSite } from '../web/build.ts';
import { bundle } from './bundle.ts';

const [directory] = process.argv.slice(2);
const dist = join(directory, 'dist');
rmSync(dist, { recursive: true, force: true });
cpSync('package.json', join(directory, 'package.json'));
// The step 'types' checks the same files, and `test/package` checks the declarations.
const options = ['--project', 'tsconfig.build.json', '--outDir', dist, '--noCheck', '--declaration', 'false'];
execFileSync(process.execPath, ['node_modules/typescript/bin/tsc', ...options], { stdio: 'inherit' });
await writeSite(dist);
// With splitting, the program still sets up its signals first, and loads only the command that it runs.
await bundle({
  entryPoints: { bundled: join(dist, 'src/cli/main.js') },
  outdir: join(dist, 'src/cli'),
  splitting: true,
  packages: 'bundle',
  // These cannot be bundled: they load files at run time, or call `require` for Node's modules.
  external: ['prom-client', 'tar', 'crc-32'],
  mainFields: ['module', 'main'],
});
