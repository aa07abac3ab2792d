/**
 * Preloaded into a process. While the file named by `FAILING_SYNCS` exists, every file sync does nothing and fails with the
 * error code that this file contains.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const path = process.env.FAILING_SYNCS ?? '';
const { fdatasync } = fs;

function sync(fd: number, done: fs.NoParamCallback): void {
  if (!fs.existsSync(path)) {
    fdatasync(fd, done);
    return;
  }
  const code = fs.readFileSync(path, 'utf8');
  const error = Object.assign(new Error(`${code}: as the test wants it, fdatasync`), {
    code,
    syscall: 'fdatasync',
  });
  setImmediate(done, error);
}

Object.assign(fs, { fdatasync: sync });
syncBuiltinESMExports();
