/** Stores verdicts in a file, one per line, so that an interrupted draw can resume. */
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { messageOf, UsageError } from '../../../cli/arguments.ts';
import type { Verdict } from './verdict.ts';

/** Every line starts with this. */
const BEGINNING = '{"mutant":';

export class VerdictFile {
  readonly #path: string | null;
  readonly #verdicts = new Map<string, Verdict>();

  /** @param path Null keeps the verdicts in memory. @throws UsageError if the file is unusable or has another format */
  constructor(path: string | null) {
    this.#path = path;
    if (path === null) return;
    let text: string;
    try {
      mkdirSync(dirname(path), { recursive: true });
      appendFileSync(path, '');
      text = readFileSync(path, 'utf8');
    } catch (error) {
      throw new UsageError(`cannot use ${path}: ${messageOf(error)}`);
    }
    const lines = text.split('\n');
    const cutOff = lines.pop() ?? '';
    const found = lines.map(parseVerdict).filter((verdict) => verdict !== null);
    if (found.length < lines.length || !(cutOff.startsWith(BEGINNING) || BEGINNING.startsWith(cutOff)))
      throw new UsageError(`${path} does not hold verdicts of generated bugs`);
    for (const verdict of found) this.#verdicts.set(verdict.mutant, verdict);
    if (cutOff !== '') writeFileSync(path, text.slice(0, -cutOff.length));
  }

  of(mutant: string): Verdict | undefined {
    return this.#verdicts.get(mutant);
  }

  add(verdict: Verdict): void {
    this.#verdicts.set(verdict.mutant, verdict);
    if (this.#path !== null) appendFileSync(this.#path, `${JSON.stringify(verdict)}\n`);
  }
}

function parseVerdict(line: string): Verdict | null {
  try {
    const value = JSON.parse(line) as Partial<Verdict> | null;
    return typeof value?.mutant === 'string' && typeof value.check === 'string' ? (value as Verdict) : null;
  } catch {
    return null;
  }
}
