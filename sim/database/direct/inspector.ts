/** The checks of a direct run that choose their reads by the model's present state. */
import { SWEPT_EXPIRED_KEYS } from '../../../src/kv/expiry/sweep.ts';
import { keysIn } from '../../../src/kv/records/collections.ts';
import { bucketRange } from '../../../src/kv/records/key_space.ts';
import { countOf, itemsOf } from '../../../src/kv/requests/division.ts';
import type { PointRead } from '../../../src/kv/requests/request.ts';
import { SimRandom } from '../../env/random.ts';
import { DATABASES } from '../model/command.ts';
import { searchOf } from '../model/commands/documents.ts';
import { membersOf } from '../model/commands/members.ts';
import { readsOfIndex } from '../model/commands/search.ts';
import { withoutLinks } from '../model/commands/series_rules.ts';
import { CATALOGUE, Database, nameOf, type Stored } from '../model/database.ts';
import { drawOddWrites } from '../model/edges.ts';
import { execute } from '../model/execute.ts';
import { bytesOf, describe, groupsOf, type Reply } from '../model/reply.ts';
import type { Words } from '../model/syntax.ts';
import { dumpOf } from '../model/table.ts';
import { problemOfRecords } from '../world/audit/records.ts';
import { Copy, cannotBeCopied, commandsFor } from './copy.ts';
import type { Task } from './host.ts';
import { askOf, replyTo } from './plain_requests.ts';
import type { Referee } from './referee.ts';
import type { State } from './state.ts';
import { ENCODINGS, type Route, type Setup } from './steps.ts';
import type { Subject } from './subject.ts';

/** The most ticks that a sweep may need, in addition to one for each full batch of expired keys. */
const SWEEP_TICKS_MAX = 20;
const PAGES_MAX = 5000;
const COPIED_KEYS = 3;
const ODD_KEY = 'odd';
/** The verb that scans each type, and how many items a member has in its pages. */
const SCANS: Readonly<Record<string, readonly [string, number]>> = {
  hash: ['HSCAN', 2],
  set: ['SSCAN', 1],
  zset: ['ZSCAN', 2],
};

export class Inspector {
  readonly #subject: Subject;
  readonly #referee: Referee;
  readonly #setup: Setup;
  #copy: Copy | null = null;
  /** That of the last checked read. */
  #checkedState: State;

  constructor(subject: Subject, referee: Referee, setup: Setup) {
    this.#subject = subject;
    this.#referee = referee;
    this.#setup = setup;
    this.#checkedState = referee.state;
  }

  readBack(): void {
    const { unread } = this.#referee;
    const keys = [...unread];
    unread.clear();
    for (const [name, { database, key }] of keys) {
      // A read that waits for a tick lets the open write end.
      const stored = this.#referee.state.draft().find(name);
      if (stored !== undefined) this.#readWhole(stored);
      else if (database !== CATALOGUE) this.#read(database, ['EXISTS', key]);
    }
  }

  readAll(): void {
    const { state, unread } = this.#referee;
    for (const database of DATABASES) {
      this.#read(database, ['KEYS', '*']);
      this.#read(database, ['DBSIZE']);
    }
    this.#subject.run(this.#count());
    for (const [name, stored] of state.records) unread.set(name, stored);
    this.readBack();
  }

  /** Follows the cursors of all scans to their ends. While nothing changes, each key or member comes once. */
  *scanAll(count: number): Task {
    const draft = this.#referee.latest();
    for (const database of DATABASES) {
      const all = new Database(draft, database).all();
      yield* this.#scan(
        database,
        ['SCAN'],
        count,
        1,
        all.map(({ key }) => key),
      );
      for (const stored of all.filter(({ type }) => type in SCANS)) {
        const [verb, width] = SCANS[stored.type];
        yield* this.#scan(database, [verb, stored.key], count, width, membersOf(stored));
      }
    }
  }

  /** Takes the latest keys to another database. */
  *copy(route: Route): Task {
    const { connection } = this.#subject;
    const nowMs = this.#referee.latest().moment.nowMs('');
    this.#copy ??= new Copy(this.#setup);
    const copy = this.#copy;
    const newest = this.#referee
      .latest()
      .all()
      .sort((one, other) => other.revision - one.revision);
    // A tick makes the time safe from a later leader whose clock is behind.
    yield* this.#subject.host.write({ type: 'tick' });
    copy.passTo(nowMs);
    for (const stored of newest.slice(0, COPIED_KEYS)) {
      if (cannotBeCopied(stored, nowMs)) continue;
      const { database, key } = stored;
      const commands = yield* commandsFor(stored, route, (words) => connection.ask(database, words));
      if (commands === null) continue;
      const checked = copy.checked;
      copy.apply(database, [['DEL', key], ...commands]);
      copy.compare(withoutLinks(stored), this.#referee.latest());
      if (route !== 'EXPORT') copy.tryDamaged(`${commands[0][3]}`, new SimRandom(`${stored.revision}`));
      this.#referee.checked += copy.checked - checked;
    }
  }

  /** Makes an odd value in the other database, from an encoding of Redis if the model has one, and then from what that database gives out by the route. */
  import(route: Route, random: SimRandom): void {
    const [database, draft] = [DATABASES[0], this.#referee.latest()];
    const writes = drawOddWrites(ODD_KEY, random);
    for (const action of writes) execute({ database, action }, draft, 'one');
    const stored = draft.find(nameOf(database, ODD_KEY));
    if (stored === undefined) throw new Error('the model makes no odd value');
    this.#copy ??= new Copy(this.#setup);
    const [copy, { checked }] = [this.#copy, this.#copy];
    copy.passTo(draft.moment.nowMs(''));
    for (const by of [random.below(ENCODINGS), route]) {
      const commands = copy.commandsFor(stored, by) ?? writes;
      copy.apply(database, [['DEL', ODD_KEY], ...commands]);
      copy.compare(stored, draft);
      if (commands[0][0] === 'RESTORE') copy.tryDamaged(`${commands[0][3]}`, random);
    }
    this.#referee.checked += copy.checked - checked;
  }

  readChecked(): void {
    const [earlier, { state }] = [this.#checkedState, this.#referee];
    const [since, latest] = [earlier.revision, state.draft()];
    this.#checkedState = state;
    for (const { database, key, revision } of earlier.draft().all()) {
      if (latest.find(nameOf(database, key))?.revision === revision) continue;
      const point = askOf({ database, action: ['EXISTS', key] })?.request as PointRead;
      const read = { type: 'txn-read', bucket: point.bucket, keys: [], since, points: [point] } as const;
      const result = this.#subject.host.machine.read(read, 0);
      if (result !== 'due' && result.type === 'transaction' && result.branch === 'success')
        throw new Error(`${key} has changed after entry ${since}, but a checked read does not notice`);
    }
  }

  *sweep(): Task {
    const { host, wallMs } = this.#subject;
    const { store, machine } = host;
    // An index may take a tick for each key.
    const perTick =
      machine.state.catalogue.searches?.length || machine.isIndexing ? 1 : SWEPT_EXPIRED_KEYS.value;
    const ticksMax = SWEEP_TICKS_MAX + Math.floor(keysIn(store, {}).length / perTick);
    for (let ticks = 0; machine.isTickDue(wallMs) || machine.isIndexing; ticks++) {
      if (ticks === ticksMax) throw new Error(`${ticks} ticks did not finish the sweep`);
      yield* host.write({ type: 'tick' });
    }
    const count = DATABASES.flatMap((database) => keysIn(store, bucketRange(`db${database}`))).length;
    const right = this.#referee.latest().all().length;
    const problem =
      count === right ? problemOfRecords(store) : `there are ${right} keys, but the store holds ${count}`;
    if (problem !== null) throw new Error(problem);
    if (host.answers.size > 0) throw new Error('a long answer stays open after its last piece');
  }

  /** The rows of INFO: each database that has keys, with their number and that of those with an expiry. */
  *#count(): Task {
    const readLevel = { consistency: 'stale', maxAgeMs: 1, minRevision: 0, answer: 'plain' } as const;
    const start = this.#referee.state;
    const rows = replyTo(yield* this.#subject.host.read({ type: 'census', readLevel }));
    let right: Reply[] = [];
    for (let state: State | null = start; state !== null; state = state.next) {
      const databases = Map.groupBy(state.draft().all(), ({ database }) => `db${database}`);
      right = [...databases].map(([name, all]) => [
        name,
        all.length,
        all.filter((one) => one.expiresAtMs !== null).length,
      ]);
      if (Array.isArray(rows) && describe(right.sort()) === describe(rows.toSorted())) return;
    }
    throw new Error(`INFO counts ${describe(rows)}, and not ${describe(right)}`);
  }

  *#scan(database: number, command: Words, count: number, width: number, right: readonly string[]): Task {
    const found: Reply[] = [];
    for (let [cursor, pages] = ['0' as Reply, 0]; pages === 0 || cursor !== '0'; pages++) {
      const reply = yield* this.#subject.connection.ask(database, [
        ...command,
        `${cursor}`,
        'COUNT',
        `${count}`,
      ]);
      if (!Array.isArray(reply) || pages === PAGES_MAX)
        throw new Error(`${command} answers ${describe(reply)}`);
      cursor = reply[0];
      found.push(...groupsOf<Reply>(reply[1], width).map(([member]) => member));
      this.#referee.checked++;
    }
    if (describe(found.toSorted()) !== describe(right.toSorted()))
      throw new Error(`the pages of ${command} have ${describe(found)}, and not ${describe(right)}`);
  }

  #readWhole(stored: Stored): void {
    const { database, key } = stored;
    if (stored.type === 'index' || stored.type === 'search') {
      const reads = stored.type === 'index' ? [searchOf(key)] : readsOfIndex(stored.content);
      for (const words of reads) this.#read(stored.content.database, words);
      return;
    }
    const { computer, host } = this.#subject;
    computer.guarded(() => {
      const found = host.machine.read(
        { type: 'revisions', bucket: `db${database}`, keys: [bytesOf(key)] },
        0,
      );
      const revision = found === 'due' ? found : countOf(itemsOf(found)[0]);
      if (revision !== stored.revision)
        throw new Error(`${key} has the revision ${revision}, and not ${stored.revision}`);
    });
    for (const words of dumpOf(stored)) this.#read(database, words);
    this.#read(database, ['PEXPIRETIME', key]);
  }

  /** A stale read needs no tick, so it leaves expired keys where they are. */
  #read(database: number, action: Words): void {
    this.#referee.send({ database, action, level: 1 });
  }
}
