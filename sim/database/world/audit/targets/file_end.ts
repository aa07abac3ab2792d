/**
 * The real file target writes to the disk of the stream's machine, and the file is rotated now and then. After each start and at the
 * end, every line is whole and tells its event, and the lines have each shard's events in order, without a gap.
 */

import { DiskError } from '../../../../../src/base/errors.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import { FileTarget } from '../../../../../src/changes/file_target.ts';
import type { Target, TargetContext } from '../../../../../src/changes/target.ts';
import type { SharedFile } from '../../../../../src/io/shared_file.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { repeat } from '../../profiles/profile.ts';
import type { Life } from '../follower/outside_machine.ts';
import type { End, EndParts } from './end.ts';
import { differenceOf, type JsonObject, lineOf } from './event_facts.ts';

const FOLDER = '/events';
const STEP_MS = 100;

export class FileEnd implements End {
  readonly filter = { buckets: [], prefixes: [] };
  readonly takesFurtherEvents = true;
  readonly onCalm: () => void;
  readonly #parts: EndParts;
  /** The number of the file that the path names. */
  #current = 0;
  /** The numbers of the files with bytes that no sync has covered. */
  readonly #unsynced = new Set<number>();

  constructor(parts: EndParts) {
    const { random } = parts.following;
    const rotationPermille = random.pick([0, 0, 100]);
    const cutPermille = random.pick([0, 50, 150]);
    this.#parts = parts;
    this.onCalm = repeat(parts.audit.world, STEP_MS, () => {
      if (random.chance(rotationPermille)) this.#current++;
      // Few power cuts meet unsynced lines and keep a later sector without an earlier one.
      else if (this.#unsynced.has(this.#current) && random.chance(cutPermille))
        parts.following.machine.cutPower({ content: 'keep-any' });
    });
  }

  *open(life: Life, context: TargetContext): Steps<Target> {
    const target = yield* FileTarget.open(() => this.#openFile(life), context);
    this.check();
    return target;
  }

  check(): void {
    const { following, given } = this.#parts;
    const { disk } = following.machine;
    const paths = new Set(disk.files());
    const ids: string[] = [];
    for (let number = 0; number <= this.#current; number++) {
      const path = `${FOLDER}/${number}`;
      const whole = paths.has(path) ? Buffer.from(disk.readRaw(path)).toString() : '';
      // Nobody repairs a file that was rotated after a crash, or before the target could sync it.
      const lines = (this.#unsynced.has(number) ? whole.split('\0')[0] : whole).split('\n');
      if (lines.pop() !== '' && !this.#unsynced.has(number))
        following.fail(`has left half a line in ${path}`);
      for (const line of lines) ids.push(this.#idOf(line));
    }
    given.checkArrived(ids, ({ position }) => `${position.shard}`);
    if (ids.length > 0) sometimes('the lines of a file are compared with their events');
  }

  clear(): void {
    this.#unsynced.clear();
  }

  #idOf(line: string): string {
    const { following, given } = this.#parts;
    if (line.includes('\0')) {
      following.fail(`has left zeros in a line: ${JSON.stringify(line.slice(0, 100))}`);
      return '';
    }
    const object: JsonObject = JSON.parse(line);
    const event = given.all.get(`${object.id}`);
    const difference = event && differenceOf(object, lineOf(event));
    if (difference) following.fail(`has written ${difference}`);
    return `${object.id}`;
  }

  #openFile({ disk, clock, random }: Life): SharedFile {
    const number = this.#current;
    const path = `${FOLDER}/${number}`;
    disk.makeDirectory(FOLDER);
    const file = disk.exists(path)
      ? disk.openAppend(path, this.#parts.following.machine.disk.sizeOf(path))
      : disk.create(path);
    let appends = 0;
    return {
      path,
      id: `${number}`,
      isNamed: () => number === this.#current,
      size: () => file.size,
      read: (offset, length) => file.view(offset, length).slice(),
      // The bytes are read late, as on a thread.
      append: (bytes, done) =>
        clock.after(random.pick([0, 0, 3]), () => {
          appends++;
          this.#unsynced.add(number);
          done(errorOf(() => file.append(bytes)));
        }),
      rewrite: (offset) => {
        const rest = file.view(offset, file.size - offset).slice();
        this.#unsynced.add(number);
        file.truncate(offset);
        file.append(rest);
      },
      sync: (done) => {
        const covered = appends;
        file.sync((error) => {
          if (error === null && appends === covered) this.#unsynced.delete(number);
          done(error);
        });
      },
      syncName: (done) => disk.syncDirectory(FOLDER, done),
      truncate: (size) => {
        // A file of the disk seam takes no change after a failed sync.
        const other = disk.openAppend(path, 0);
        try {
          other.truncate(size);
        } finally {
          other.close();
        }
        file.truncate(size);
      },
      close: () => file.close(),
    };
  }
}

function errorOf(task: () => void): DiskError | null {
  try {
    task();
    return null;
  } catch (error) {
    if (error instanceof DiskError) return error;
    throw error;
  }
}
