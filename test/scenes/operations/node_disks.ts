/** What a node does and reports when its disk is full or sick, or its directory is unfit (docs/troubleshooting.md). */

import { between, textLike } from '../../../sim/database/explore/talks/talk.ts';
import { Refusal } from '../../../sim/database/model/reply.ts';
import { DATA } from '../../../sim/database/world/lifecycle.ts';
import type { Case } from '../rigs/cases.ts';
import { type Installation, installing } from '../rigs/installation.ts';

const MIB = 1 << 20;
const RESERVE_BYTES = 1 << 16;
/** An idle node looks at its disk every two seconds. */
const NOTICE_MS = 2300;
const WRITTEN: Case = ['SET k v', 'OK'];
const REFUSED: Case = ['SET k v', new Refusal('no space for this write')];

export const SCENES = [
  installing('a node that runs out of space keeps its reserve, and says so', 1, reserve),
  installing('writes need a majority with space while a voter is short of it', 3, fullMajority),
  installing(
    'a node fills a good part of a small disk, and takes writes again after a deletion',
    1,
    smallDisk,
  ),
  installing('an idle leader finds out that its disk hangs', 3, sickDisk),
  installing('a start in an unfit directory names the cause, and harms nothing', 2, unfitDirectory),
];

/** Starts nodes whose disks report the free space in this list, counted in reserves. */
function foundWithSpace(site: Installation, free: readonly number[]): void {
  site.found((id) => ({
    diskReserveBytes: RESERVE_BYTES,
    diskSpace: () => ({ freeBytes: Math.floor(free[id - 1] * RESERVE_BYTES), totalBytes: 8192 * MIB }),
  }));
}

/** Follows the table in docs/storage.md, "No space". */
function reserve(site: Installation): void {
  const free = [17];
  foundWithSpace(site, free);
  const { disk, node } = site.machine(1);
  const steps = [
    [17, WRITTEN, 0],
    [15, WRITTEN, 1],
    [1.1, WRITTEN, 1],
    [0.9, REFUSED, 1],
    [1.1, REFUSED, 1],
    [1.2, WRITTEN, 1],
    [0.6, REFUSED, 1],
    [0.4, REFUSED, 0],
    [1.2, WRITTEN, 0],
    [3, WRITTEN, 1],
  ] as const;
  for (const [reserves, write, spareFiles] of steps) {
    const isShort = write === REFUSED;
    const pauseMs = free[0] > 2 ? NOTICE_MS : 700;
    free[0] = reserves;
    site.advance(pauseMs);
    site.expect(1, write, ['DEL k', Number(!isShort)]);
    site.expectInfo(
      1,
      {
        ready: 'yes',
        out_of_space: isShort ? textLike(/reserve/) : 'no',
        disk_free_bytes: Math.floor(reserves * RESERVE_BYTES),
      },
      0,
    );
    site.talk.compare(
      [`${node?.readiness().text}`, Number(disk.files().includes(`${DATA}/reserve.tmp`))],
      [textLike(isShort ? /^ok\ndisk full/ : /^ok$/), spareFiles],
      [`/readyz and reserve.tmp at ${reserves} reserves`],
    );
  }
  site.expect(1, [`SET k ${'v'.repeat(2 * RESERVE_BYTES)}`, REFUSED[1]]);
  site.talk.compare(site.logged(1, /^disk-/), ['disk-full', 'disk-has-space', 'disk-full', 'disk-has-space']);
}

/** While a voter is short, writes need a majority that is up and has two reserves. */
function fullMajority(site: Installation): void {
  const free = [1.5, 1.5, 1.5];
  foundWithSpace(site, free);
  for (const step of [
    [1.5, 1.5, 1.5],
    [3, 1.5, 0.9],
    [1.5, 3, 0.9],
    [0.9, 3, 3],
    [3, 0.9, 3],
  ]) {
    const isWritable =
      step.every((reserves) => reserves > 1) || step.filter((reserves) => reserves > 2).length > 1;
    Object.assign(free, step);
    site.advance(300);
    site.expect(2, isWritable ? WRITTEN : REFUSED, ['DEL k', Number(isWritable)]);
  }
  site.kill(3);
  site.advance(1500);
  site.expect(1, REFUSED);
  free[1] = 1.5;
  site.advance(200);
  site.expect(1, WRITTEN);
}

/** With its default sizes, a node fills a good part of a small disk, and takes writes again after a deletion. */
function smallDisk(site: Installation): void {
  const { disk } = site.machine(1);
  const value = 'v'.repeat(MIB / 128);
  let keys = 0;
  disk.setCapacity(MIB);
  site.found(() => ({ log: {}, store: {}, diskSpace: () => disk.space() }));
  const writer = site.connect(1);
  while (keys < 128 && site.ask(writer, `SET ${keys} ${value}`)[0] === 'OK')
    site.advance(++keys % 4 === 0 ? 100 : 0);
  site.talk.compare(keys, between(64, 112), ['the keys that fit']);
  site.expectInfo(writer, { ready: 'yes', disk_total_bytes: MIB, disk_reserve_bytes: MIB / 8 }, 0);
  site.expect(writer, ['DBSIZE', keys], ['FLUSHALL', 'OK']);
  site.expectInfo(writer, { out_of_space: 'no', disk_free_bytes: between(MIB / 2, MIB) });
  site.expect(writer, WRITTEN);
}

/** An idle leader finds out by itself that its disk hangs. Without the others, it still calls the disk hung, but not slow. */
function sickDisk(site: Installation): void {
  const { disk } = site.machine(1);
  const hang = () => disk.setSickness({ of: 'any', delayUs: Number.POSITIVE_INFINITY });
  site.found();
  hang();
  site.advance(NOTICE_MS + 1000, () => site.logged(1, /^disk-/).length > 0);
  site.expectInfo(
    1,
    { disk: 'slow', disk_wait_ms: between(1000, 1200), problem_1: textLike(/^disk-slow/) },
    0,
  );
  site.advance(1700);
  site.expectInfo(1, { ready: textLike(/disk slow/), raft_role: 'follower' }, 0);
  site.expectInfo(1, { ready: 'disk hung', problems: 1, problem_1: textLike(/^disk-hung .*: \/data: /) });
  site.expect(2, ['MEMBER TRANSFER 1', new Refusal('cannot lead')], WRITTEN);
  disk.setSickness(null);
  site.kill(2);
  site.kill(3);
  site.expectInfo(1, { disk: 'ok', problems: 0 }, 4000);
  hang();
  site.expectInfo(1, { disk: 'hung', problems: 3, problem_3: textLike(/^disk-hung/) }, NOTICE_MS + 3200);
  site.talk.compare(site.logged(1, /^disk-/), ['disk-slow', 'disk-hung', 'disk-recovered', 'disk-hung']);
  site.talk.compare(new Set(site.logged(1, /^disk-/, 'since')).size, 2);
}

/** A refused start names its cause, and harms nothing. */
function unfitDirectory(site: Installation): void {
  const { disk } = site.machine(1);
  const sizes = (memtableMib: number) => ({
    identity: 1,
    memoryBytes: 512 * MIB,
    store: { memtableBytes: memtableMib * MIB, immutableMemtablesMax: 1 },
  });
  site.found((identity) => ({ identity }));
  site.expect(1, WRITTEN);
  site.stop(2);
  site.expectNoStart(1, { id: 2 }, /belongs to node 1/);
  site.expectNoStart(1, { memoryBytes: 96 * MIB }, /raise memory-bytes by \d+ MiB/);
  const [more, less] = [1, 2].map((memtableMib) => {
    site.start(1, sizes(memtableMib));
    return Number(site.machine(1).node?.status().client_memory_bytes_max);
  });
  site.talk.compare([more, more - less], [between(96 * MIB, 510 * MIB), 2 * MIB], ['the memory of clients']);
  site.start(2, { identity: 2 });
  site.soon('a read', ['v'], () => site.ask(1, 'GET k'));
  site.kill(2);
  site.stop(1);
  disk.flipByte(`${DATA}/identity-2`, disk.sizeOf(`${DATA}/identity-2`) - 1);
  site.expectNoStart(1, {}, /identity of a member is not intact/);
  for (const path of disk.files()) if (path.startsWith(`${DATA}/log/`)) disk.loseName(path);
  for (let left = 2; left > 0; left--) site.expectNoStart(1, {}, /the log is missing/);
}
