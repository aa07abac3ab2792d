import { appendFileSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { beforeEach, expect, it } from 'vitest';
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

function open(path: string): Promise<FileTarget> {
  return runToEnd(
    FileTarget.open(() => new NodeSharedFile(path, directory.disk), { directory, clock: new NodeClock() }),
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
