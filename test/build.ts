/** Builds and packs the package, once for all tests. It is unpacked into `PACKAGE`, whose program the real processes run. */
import { mkdirSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { extractSync } from 'tar';
import { packRelease } from '../scripts/release/pack.mjs';
import { PACKAGE, TARBALL } from './loader.ts';

rmSync(dirname(PACKAGE), { recursive: true, force: true });
mkdirSync(PACKAGE, { recursive: true });
packRelease(TARBALL);
extractSync({ file: TARBALL, cwd: PACKAGE, strip: 1 });
