/** `fc.assert` returns a promise. A test that drops it ends before its property has run, and so cannot fail. */
import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

it('every property is awaited', () => {
  const files = globSync(`${import.meta.dirname}/../**/*.ts`);
  expect(files).toContain(import.meta.filename);
  expect(files.filter((file) => /[;{})]\s+(void )?fc\.assert\(/.test(readFileSync(file, 'utf8')))).toEqual(
    [],
  );
});
