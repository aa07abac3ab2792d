/**
 * Raft's rules as readable scripts. Each file in `scripts` states one rule in its first comment and demonstrates it. After
 * an intended change, `UPDATE=1` rewrites the transcripts; review the diff.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { playScript } from './script.ts';

const SCRIPTS = new URL('./scripts/', import.meta.url);

describe('scripts', () => {
  for (const file of readdirSync(SCRIPTS).sort()) {
    const name = file.replace(/\.txt$/, '').replaceAll('_', ' ');
    it(name, () => {
      const script = readFileSync(new URL(file, SCRIPTS), 'utf8');
      const transcript = playScript(script);
      if (process.env.UPDATE === '1') writeFileSync(new URL(file, SCRIPTS), transcript);
      else expect(transcript).toBe(script);
    });
  }
});
