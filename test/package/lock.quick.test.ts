import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { type LockedPackages, lockedPath, TOOLS_LOCK, toolsLock } from '../../scripts/build/tools_lock.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

describe('the lock file', () => {
  const { packages } = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')) as {
    packages: LockedPackages;
  };

  it('lists the packages of all platforms, without which npm ci refuses to install', () => {
    const missing: string[] = [];
    for (const [from, locked] of Object.entries(packages)) {
      const needed = { ...locked.dependencies, ...locked.devDependencies, ...locked.optionalDependencies };
      for (const name of Object.keys(needed)) {
        if (!lockedPath(packages, from, name)) missing.push(`${name}, which ${from || 'the project'} names`);
      }
    }
    expect(Object.keys(packages).length).toBeGreaterThan(50);
    expect(missing).toEqual([]);
  });

  it('has a checksum for every package', () => {
    const unchecked = Object.entries(packages).filter(([path, { integrity }]) => path !== '' && !integrity);
    expect(unchecked.map(([path]) => path)).toEqual([]);
  });

  it("agrees with that of the build's tools", () => {
    const advice = 'run node scripts/build/tools_lock.ts';
    expect(readFileSync(TOOLS_LOCK, 'utf8') === toolsLock(), advice).toBe(true);
  });

  it('contains no registry URL', () => {
    expect(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')).not.toMatch(
      /"resolved"|https?:\/\/registry/,
    );
  });
});
