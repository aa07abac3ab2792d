// Builds the package when npm installs it from a git URL or a folder, and runs scripts: only a whole build has the types. In a
// clone of one's own, `entry/built.js` builds what a run needs, and says so. npm would hide that line here.
import { spawnSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { hasBundler } from '../entry/built.js';
import { isCurrent } from '../entry/dist.js';

// The first variable is set for dependencies alone. `npx envelopedb` makes the clone that it runs in one too.
const { npm_package_resolved, npm_config_local_prefix = '.' } = process.env;
const isDependency =
  npm_package_resolved !== undefined && realpathSync(npm_config_local_prefix) !== process.cwd();
if (isDependency && hasBundler() && !(isCurrent() && existsSync('dist/src/index.d.ts')))
  process.exitCode = spawnSync(process.execPath, ['scripts/build/main.ts'], { stdio: 'inherit' }).status ?? 1;
