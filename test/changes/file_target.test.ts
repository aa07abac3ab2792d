import { appendFileSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { beforeEach, expect, it } from 'vitest';
import { DiskError } from '../../src/base/errors.ts';
import { FileTarget } from '../../src/changes/file_target.ts';
import { openDirectory } from '../../src/changes/open_directory.ts';
import type { StreamDirectory } from '../../src/changes/stream_directory.ts';
import { NodeClock } from '../../src/io/node/clock.ts';
import { runToEnd } from '../../src/io/node/run_to_end.ts';
import { NodeSharedFile } from '../../src/io/node/shared_file.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { eventsOfLines } from './rebuilt_keys.ts';
import { sampleEvent } from './sample_event.ts';

const indexesIn = (path: string): number[] =>
  eventsOfLines(readFileSync(path, 'utf8')).map(({ position }) => position.index);

let directory: StreamDirectory;

beforeEach(async () => {
  directory = await openDirectory(null, 'JSON lines');
  return directory.close;
});

function open(path: string, File = NodeSharedFile): Promise<FileTarget> {
  return runToEnd(
    FileTarget.open(() => new File(path, directory.disk), { directory, clock: new NodeClock() }),
  );
}

async function append(path: string, index: number): Promise<void> {
  const target = await open(path);
  await runToEnd(target.write([sampleEvent(index)]));
  await runToEnd(target.confirm());
  target.close();
}

it.each([
  ['a few bytes', '{"i'],
  ['a long line', `{"id":"${'x'.repeat(200_000)}`],
  ['zeros', '\0'.repeat(5000)],
  ['zeros, and the lines after them,', `{"id":"${'\0'.repeat(5000)}"}\n{"id":"later"}\n`],
])('cuts off %s that a crash has left at the end', async (_what, torn) => {
  const path = `${scratchFolder()}/events`;
  await append(path, 1);
  appendFileSync(path, torn);
  await append(path, 2);
  expect(indexesIn(path)).toEqual([1, 2]);
  expect(statSync(path).mode & 0o077).toBe(0);
});

it('writes the unconfirmed lines again at its start, since their sync may have failed', async () => {
  const path = `${scratchFolder()}/events`;
  await append(path, 1);
  const unconfirmed = `{"id":"${'x'.repeat(200_000)}"}\n`;
  const whole = readFileSync(path, 'utf8') + unconfirmed;
  // The kernel shows these lines, and the disk has zeros.
  appendFileSync(path, Buffer.alloc(unconfirmed.length));
  class Cached extends NodeSharedFile {
    override read = (offset: number, length: number) => Buffer.from(whole.slice(offset, offset + length));
  }
  (await open(path, Cached)).close();
  expect(readFileSync(path, 'utf8')).toBe(whole);
});

it('drops the unconfirmed lines when a sync fails', async () => {
  const path = `${scratchFolder()}/events`;
  await append(path, 1);
  let error: DiskError | null = null;
  class Failing extends NodeSharedFile {
    override sync = (done: (error: DiskError | null) => void) => void setImmediate(done, error);
  }
  const target = await open(path, Failing);
  await runToEnd(target.write([sampleEvent(2)]));
  error = new DiskError('sync', path, 'EIO', 'the disk has failed');
  await expect(runToEnd(target.confirm())).rejects.toBe(error);
  target.close();
  expect(indexesIn(path)).toEqual([1]);
});

it("cuts nothing off somebody else's file, or one that is being written", async () => {
  const path = `${scratchFolder()}/events`;
  writeFileSync(path, 'notes');
  await expect(append(path, 1)).rejects.toThrow('ends with something other than an event');
  expect(readFileSync(path, 'utf8')).toBe('notes');
  const target = await open(`${path}.2`);
  await expect(append(`${path}.2`, 1)).rejects.toMatchObject({ code: 'LOCKED' });
  target.close();
});

it('goes on in a new file after a rotation', async () => {
  const path = `${scratchFolder()}/events`;
  const target = await open(path);
  await runToEnd(target.write([sampleEvent(1)]));
  renameSync(path, `${path}.1`);
  await runToEnd(target.write([sampleEvent(2)]));
  renameSync(path, `${path}.2`);
  writeFileSync(path, '');
  await runToEnd(target.write([sampleEvent(3)]));
  await runToEnd(target.confirm());
  target.close();
  expect([`${path}.1`, `${path}.2`, path].map(indexesIn)).toEqual([[1], [2], [3]]);
});
