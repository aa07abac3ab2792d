/**
 * An install from the repository only strips types and does not transpile, so the oldest supported Node must parse the
 * sources.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

it('the sources use no syntax that the oldest supported Node lacks', () => {
  const found = ['src', 'sim'].flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.ts'))
      .filter((path) => /^\s*(await )?using \w+ = /m.test(readFileSync(join(ROOT, folder, path), 'utf8')))
      .map((path) => `${folder}/${path}: using`),
  );
  expect(found).toEqual([]);
});
