/** The directory lock on file systems that refuse hard links, each with its own error. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { lockDirectory } from '../../src/io/node/directory_lock.ts';

it.each(['EISDIR', 'EINVAL', 'EACCES', 'UNKNOWN', 'EPERM'])(
  'locks a directory if link fails with %s',
  (code) => {
    const directory = fs.mkdtempSync(join(tmpdir(), 'envelopedb-no-links-'));
    const { linkSync } = fs;
    onTestFinished(() => {
      fs.linkSync = linkSync;
      syncBuiltinESMExports();
      fs.rmSync(directory, { recursive: true });
    });
    fs.linkSync = () => {
      throw Object.assign(new Error(`${code}: link`), { code });
    };
    syncBuiltinESMExports();
    const lock = lockDirectory(directory);
    expect(() => lockDirectory(directory)).toThrow(expect.objectContaining({ code: 'LOCKED' }));
    lock.release();
  },
);
