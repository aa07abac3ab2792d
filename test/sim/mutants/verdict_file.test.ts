import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import type { Verdict } from '../../../sim/database/mutants/generated/verdict.ts';
import { VerdictFile } from '../../../sim/database/mutants/generated/verdict_file.ts';

const directory = mkdtempSync(join(tmpdir(), 'envelopedb-verdicts-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function verdictOf(mutant: string): Verdict {
  return { mutant, killedBy: 'simulator', check: 'recovery', seeds: 3, tests: null, seconds: 2.5 };
}

describe('a file of verdicts', () => {
  it('resumes after a run that was interrupted in the middle of a line', () => {
    const path = join(directory, 'new folder', 'verdicts.jsonl');
    const first = new VerdictFile(path);
    first.add(verdictOf('a'));
    first.add(verdictOf('b'));
    writeFileSync(path, readFileSync(path, 'utf8').slice(0, -20));

    const second = new VerdictFile(path);
    expect([second.of('a'), second.of('b')]).toEqual([verdictOf('a'), undefined]);
    second.add(verdictOf('b'));
    second.add({ ...verdictOf('a'), seeds: 4 });

    const third = new VerdictFile(path);
    expect([third.of('a')?.seeds, third.of('b')]).toEqual([4, verdictOf('b')]);
  });

  it('refuses a file that holds something else, and leaves it as it is', () => {
    const path = join(directory, 'other.txt');
    for (const text of ['[]\n', 'some notes', 'some notes\nof mine']) {
      writeFileSync(path, text);
      expect(() => new VerdictFile(path)).toThrow('does not hold verdicts');
      expect(readFileSync(path, 'utf8')).toBe(text);
    }
  });
});
