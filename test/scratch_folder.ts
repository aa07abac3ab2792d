import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

/** A new folder, for a test or its `beforeEach`. It is removed after the test and its `afterEach`. */
export function scratchFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'envelopedb-scratch-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}
