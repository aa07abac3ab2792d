/** Counts the short scenarios that fail, saves them, and prints how to shrink each. */

import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Failure } from '../database/world/result.ts';
import { SIM } from '../root.ts';
import { quoted } from './arguments.ts';
import type { ProgressLine } from './progress_line.ts';

/** A bug fails many scenarios in the same way. */
const SAVED_MAX = 100;
const SHOWN_CHARACTERS_MAX = 200;

export class FailedScenarios {
  count = 0;
  readonly #folder: string;
  readonly #progress: ProgressLine;

  constructor(folder: string, progress: ProgressLine) {
    this.#folder = folder;
    this.#progress = progress;
  }

  /** @param text The scenario's file. */
  add(text: string, { check, message }: Failure): void {
    if (++this.count > SAVED_MAX) return;
    const file = join(this.#folder, `${createHash('sha1').update(text).digest('hex').slice(0, 8)}.json`);
    mkdirSync(this.#folder, { recursive: true });
    writeFileSync(file, text);
    this.#progress.end();
    process.stdout.write(
      `FAILED: ${check}: ${message.split('\n')[0].slice(0, SHOWN_CHARACTERS_MAX)}\n  ${SIM} shrink ${quoted(file)}\n`,
    );
  }
}
