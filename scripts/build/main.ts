/**
 * `npm run bundle`: makes `dist` afresh, with its types. With `--update`, as `entry/built.js` runs it, it makes
 * only what a run needs, and leaves the bundles that running nodes may still load.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, globSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { DIST, stampOfSources, writeInDist } from '../../entry/dist.js';
import { buildPlayground } from '../../sim/playground/build.ts';
import { ROOT } from '../../sim/root.ts';
import { buildSite } from '../../web/build.ts';
import { buildBundles } from './bundles.ts';
import { writeTypes } from './types.ts';

/** The simulator's report is put together from these texts. */
const REPORT_FILES = ['sim/report/page/*', 'src/display/page/*'];
/** Between them, they load what a node and the prompt do. */
const WARM_UPS = [
  ['config', 'node', '9001'],
  ['cli', '--help'],
];
const OLD_BUNDLES_KEPT_MS = 24 * 60 * 60 * 1000;

const { update, quiet } = parseArgs({
  options: { update: { type: 'boolean' }, quiet: { type: 'boolean' } },
}).values;
if (!quiet) process.stderr.write(`envelopedb: building ${DIST}\n`);
// A source that changes during the build must cause another one.
const stamp = stampOfSources();
if (!update) rmSync(DIST, { recursive: true, force: true });

const [, bundles, site, playground] = await Promise.all([
  update || writeTypes(DIST),
  buildBundles(),
  buildSite(),
  buildPlayground(),
]);
for (const [name, text] of site) writeInDist(`src/server/admin/console/site/${name}`, text);
for (const [name, text] of playground) writeInDist(`sim/playground/site/${name}`, text);
for (const name of globSync(REPORT_FILES, { cwd: ROOT }))
  writeInDist(name, readFileSync(join(ROOT, name), 'utf8'));
for (const [name, text] of bundles) writeInDist(name, text);
if (update) removeOldBundles();
fillCodeCache();
writeInDist('stamp', stamp);

function removeOldBundles(): void {
  for (const name of globSync(['bundles/*.js', 'cache/*/*'], { cwd: DIST })) {
    const writtenMs = statSync(join(DIST, name), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    if (Date.now() - writtenMs > OLD_BUNDLES_KEPT_MS) rmSync(join(DIST, name), { force: true });
  }
}

/** See `src/cli/code_cache.ts`. The builder's variables could name another cache, or settings that are refused. */
function fillCodeCache(): void {
  for (const args of WARM_UPS)
    execFileSync(process.execPath, [join(DIST, 'src/cli/main.js'), ...args], { env: {} });
  // Node writes them for their owner alone.
  for (const name of globSync('cache/*/*', { cwd: DIST })) chmodSync(join(DIST, name), 0o644);
}
