/** The typed collections of all languages match their description, and the conformance cases use every call. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { COLLECTIONS } from '../../clients/collections/description.ts';
import { GENERATED } from '../../clients/collections/generate.ts';
import { readCases } from './support/cases.ts';

it.each(Object.keys(GENERATED))(
  '%s is current: run clients/collections/generate.ts after a change',
  (path) => {
    expect(readFileSync(path, 'utf8')).toBe(GENERATED[path]);
  },
);

it('has a conformance case and a place in the manual for each call', () => {
  const cases = JSON.stringify(readCases());
  const manual = readFileSync('docs/drivers.md', 'utf8');
  for (const { name, calls } of COLLECTIONS) {
    for (const call of calls) {
      expect(
        new RegExp(`"collection":"${name}","key":"\\w+","call":"${call.name}"`).test(cases),
        call.name,
      ).toBe(true);
      expect(manual.includes(`\`${call.name}\``), call.name).toBe(true);
    }
  }
});
