/** Verification of the files other than the log and the tables, and of missing files. */
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { describeVerification } from '../../src/cli/verify.ts';
import { writeFrame } from '../../src/codec/frame.ts';
import { open } from '../../src/index.ts';
import { NodeDisk } from '../../src/io/node/disk.ts';
import { SnapshotFileWriter } from '../../src/replica/transfer/snapshot_file.ts';
import { isStore, type Verification, verify } from '../../src/tools/inspect/verify.ts';

const disk = new NodeDisk({ reads: 'pread' });
let root = '';
let directory = '';

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'envelopedb-verify-'));
  const db = await open(`${root}/whole`, { segmentBytes: 4096, background: 'steps' });
  // Write enough for several segments, so that the first ones are truncated.
  for (let n = 0; n < 200; n++) {
    await db.bucket().put(`k${n}`, 'value'.repeat(10), { durability: n % 20 === 0 ? 'sync' : 'buffered' });
  }
  await db.flush();
  await db.bucket().put('k0', 'value'.repeat(900));
  await db.flush();
  await db.bucket().put('behind', 'tables');
  await db.backup(`${root}/backup`);
  await db.close();
});

beforeEach(() => copyOver('whole'));

function copyOver(source: 'whole' | 'backup'): void {
  directory = `${root}/db`;
  rmSync(directory, { recursive: true, force: true });
  cpSync(`${root}/${source}`, directory, { recursive: true });
}

afterAll(() => rmSync(root, { recursive: true }));

function check(): Verification {
  return verify(disk, directory);
}

/** Returns the bytes of a fetched snapshot with two chunks of records. */
function fetched(): Buffer {
  const path = `${root}/fetched`;
  const writer = new SnapshotFileWriter(disk, path, { index: 300, term: 7 });
  for (const key of ['a', 'b']) writer.append(new Uint8Array([1, key.charCodeAt(0), 5, 2, 104, 105]));
  writer.end();
  writer.file.close();
  return readFileSync(path);
}

/** A node's small files, each with its contents and the message expected when a byte is damaged. */
const FILES: readonly (readonly [string, () => Uint8Array, RegExp])[] = [
  ['identity-2', () => writeFrame(new Uint8Array([2, 0x81, 0x01])), /identity of a member is not intact/],
  ['odd', () => writeFrame(new Uint8Array([2, 1, 3])), /mark of the odd one out is not intact/],
  ['snapshot', fetched, /frame|checksum of all frames|bytes after its end/],
  ['mend', fetched, /frame|checksum of all frames|bytes after its end/],
  ['BACKUP', () => readFileSync(`${root}/backup/BACKUP`), /not the list of files of a backup/],
];

describe('verification of a backup', () => {
  it('finds each listed file that is missing or truncated', () => {
    copyOver('backup');
    expect(check().damage).toEqual([]);
    const names = readFileSync(`${directory}/BACKUP`, 'utf8').match(/(?<= )(log|tables)\/.*/g) ?? [];
    expect(names.length).toBeGreaterThan(3);
    for (const name of names) {
      const bytes = readFileSync(`${directory}/${name}`);
      rmSync(`${directory}/${name}`);
      expect(check().damage).not.toEqual([]);
      writeFileSync(`${directory}/${name}`, bytes.subarray(0, bytes.length - 1));
      expect(check().damage).not.toEqual([]);
      writeFileSync(`${directory}/${name}`, bytes);
    }
    // Only the list can reveal a truncated log.
    const last = `${directory}/${names.filter((name) => name.startsWith('log/')).at(-1)}`;
    const bytes = readFileSync(last);
    writeFileSync(last, bytes.subarray(0, bytes.length - 20));
    const lacks = `it has ${bytes.length - 20} bytes, and ${bytes.length} on the list of the backup (BACKUP)`;
    expect(check().damage).toEqual([{ path: last, offset: bytes.length - 20, what: lacks, keys: null }]);
    rmSync(last);
    const missing = 'it is missing, and on the list of the backup (BACKUP)';
    expect(check().damage).toContainEqual({ path: last, offset: 0, what: missing, keys: null });
  });

  it("ignores the backup's file list once the directory has been opened as a store", async () => {
    copyOver('backup');
    const db = await open(directory, { segmentBytes: 4096, background: 'steps' });
    for (let n = 0; n < 100; n++) await db.bucket().put(`more${n}`, 'value'.repeat(20));
    await db.flush();
    await db.close();
    expect(check().damage).toEqual([]);
  });
});

describe('verification of the files other than the log and the tables', () => {
  it.each(FILES)('accepts an intact %s, and finds a change to any of its bytes', (name, make, what) => {
    const bytes = Buffer.from(make());
    if (name === 'BACKUP') copyOver('backup');
    writeFileSync(`${directory}/${name}`, bytes);
    expect(check()).toMatchObject({ damage: [], leftovers: [], unknown: [] });
    // Damage to the end frame looks like a fetch that a crash interrupted.
    const sure = name === 'snapshot' || name === 'mend' ? bytes.length - 13 : bytes.length;
    for (let at = 0; at < bytes.length; at++) {
      const changed = Buffer.from(bytes);
      changed[at] ^= 0x11;
      writeFileSync(`${directory}/${name}`, changed);
      const { damage, leftovers } = check();
      if (at >= sure && damage.length === 0) expect(leftovers).toEqual([`${directory}/${name}`]);
      else
        expect(damage).toEqual([
          expect.objectContaining({ path: `${directory}/${name}`, what: expect.stringMatching(what) }),
        ]);
    }
  });

  it.each(FILES.filter(([name]) => !['snapshot', 'mend'].includes(name)))(
    'finds %s that is truncated, is empty, or has trailing bytes',
    (name, make, what) => {
      const bytes = Buffer.from(make());
      for (let length = 0; length < bytes.length; length++) {
        writeFileSync(`${directory}/${name}`, bytes.subarray(0, length));
        expect(check().damage).toEqual([expect.objectContaining({ what: expect.stringMatching(what) })]);
      }
      writeFileSync(`${directory}/${name}`, Buffer.concat([bytes, Buffer.from([0])]));
      expect(check().damage).toHaveLength(1);
    },
  );

  it('reports a snapshot fetch that a crash interrupted as unused, not as damaged', () => {
    const bytes = fetched();
    for (let length = 0; length < bytes.length; length++) {
      writeFileSync(`${directory}/snapshot`, bytes.subarray(0, length));
      expect(check()).toMatchObject({ damage: [], leftovers: [`${directory}/snapshot`] });
    }
    writeFileSync(`${directory}/snapshot`, Buffer.concat([bytes, Buffer.from([0])]));
    expect(check().damage).toMatchObject([{ what: expect.stringContaining('after its end') }]);
  });

  it('reports an identity file that is named after the wrong member', () => {
    writeFileSync(`${directory}/identity-3`, writeFrame(new Uint8Array([2, 5])));
    expect(check().damage).toMatchObject([{ path: `${directory}/identity-3` }]);
  });

  it.each([
    ['founder.json', '{"identity": 5}', '{"identity": "5"}'],
    ['identity.json', '{"identity": 5, "node": 4, "cluster": 7}', '{"identity": 5}'],
    ['founder.json', '{"identity": 5}', 'null'],
    ['founder.json', '{"identity": 5}', ''],
  ])('finds %s with invalid contents', (name, right, wrong) => {
    writeFileSync(`${directory}/${name}`, right);
    expect(check().damage).toEqual([]);
    writeFileSync(`${directory}/${name}`, wrong);
    expect(check().damage).toMatchObject([
      { path: `${directory}/${name}`, what: expect.stringContaining('whole numbers') },
    ]);
  });

  it('lists unknown files, but not as damage', () => {
    writeFileSync(`${directory}/notes.txt`, 'mine');
    mkdirSync(`${directory}/photos`);
    writeFileSync(`${directory}/tables/table-1.bak`, '');
    const found = check();
    expect(found.damage).toEqual([]);
    const unknown = ['notes.txt', 'photos', 'tables/table-1.bak'].map((name) => `${directory}/${name}`);
    expect([...found.unknown].sort()).toEqual(unknown);
    expect(describeVerification(directory, found)).toContain(
      `${directory}/notes.txt: not a file of a store, not checked\n`,
    );
  });
});

describe('tables without a log, or a log without tables,', () => {
  const opened = (): Promise<unknown> => open(directory, { segmentBytes: 4096 }).then((db) => db.close());

  it.each(['is gone', 'is empty'])(
    'count as damage when the log %s, and opening creates no new log',
    async (how) => {
      rmSync(`${directory}/log`, { recursive: true });
      if (how === 'is empty') mkdirSync(`${directory}/log`);
      const missing = {
        path: `${directory}/log`,
        what: 'the log is missing, and tables hold 202 writes of it',
      };
      expect(check().damage).toMatchObject([missing]);
      for (let attempt = 0; attempt < 2; attempt++) {
        await expect(opened()).rejects.toMatchObject({ code: 'CORRUPTION', path: `${directory}/log` });
      }
    },
  );

  it.each(['are gone', 'are empty'])('count as damage when the tables %s', async (how) => {
    rmSync(`${directory}/tables`, { recursive: true });
    if (how === 'are empty') mkdirSync(`${directory}/tables`);
    expect(check().damage).toMatchObject([
      {
        path: `${directory}/tables`,
        what: expect.stringMatching(/^they end with write 0, and the log begins with \d+$/),
      },
    ]);
    await expect(opened()).rejects.toMatchObject({ code: 'CORRUPTION', path: `${directory}/tables` });
  });

  it('are fine if both are empty, as after an interrupted creation', async () => {
    for (const part of ['log', 'tables']) {
      rmSync(`${directory}/${part}`, { recursive: true });
      mkdirSync(`${directory}/${part}`);
    }
    expect(check().damage).toEqual([]);
    await opened();
  });
});

it('names each damaged place of a log, not only the first', async () => {
  rmSync(directory, { recursive: true });
  const db = await open(directory, { segmentBytes: 4096, background: 'steps' });
  for (let n = 0; n < 30; n++) await db.bucket().put(`k${n}`, 'x'.repeat(500));
  await db.close();
  const segments = readdirSync(`${directory}/log`)
    .filter((name) => name.endsWith('.log'))
    .sort();
  expect(segments.length).toBeGreaterThan(3);
  for (const name of segments.slice(1, 3)) {
    const bytes = readFileSync(`${directory}/log/${name}`);
    bytes[1000] ^= 1;
    writeFileSync(`${directory}/log/${name}`, bytes);
  }
  const paths = check().damage.map(({ path }) => path);
  expect(paths).toEqual(segments.slice(1, 3).map((name) => `${directory}/log/${name}`));
});

it('treats a log without tables as a store', () => {
  rmSync(`${directory}/tables`, { recursive: true });
  expect(isStore(disk, directory)).toBe(true);
});
