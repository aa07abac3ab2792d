/**
 * Follows one master of the source as a replica does, and applies its writes through an `Importer`. It reconnects for as long as it
 * runs. A write that the node refuses is skipped: the final comparison finds its key, and copies that again.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { formatAddress } from '../../../base/address.ts';
import { toError } from '../../../base/errors.ts';
import { isDenied } from '../../../client/error_reason.ts';
import { MORE, RdbError } from '../../../kinds/rdb/rdb_input.ts';
import { printable } from '../../../protocol/arguments.ts';
import { COMMAND_TABLE } from '../../../server/features/command_table.ts';
import { BucketLink, type LinkOptions } from '../bucket_link.ts';
import type { Warn } from '../export_run.ts';
import { holdsKey, isSameServer, type Master } from '../from_redis/masters.ts';
import { scanKeys } from '../from_redis/read_keys.ts';
import type { RedisPlace } from '../from_redis/redis_url.ts';
import { Importer, PAUSE } from '../importer.ts';
import { keysOfMove } from '../moves.ts';
import { notWhole, toBuffer, type Write } from '../record.ts';
import { hazardsOf } from './hazards.ts';
import { lossOf, SourceLost } from './history.ts';
import type { MoveState, Position } from './move_state.ts';
import { readCommand, readSnapshot, type StreamCommand } from './read_commands.ts';
import { LinkBroken, ReplicaLink, type StreamPlace } from './replica_link.ts';
import { isOfSearchIndex, translate, upper } from './translate.ts';
import type { Verifier } from './verifier.ts';
import { writtenDatabases, writtenKeys } from './written_keys.ts';

export interface FollowerOptions {
  readonly from: RedisPlace;
  /** With the bucket of the state. */
  readonly target: LinkOptions;
  readonly state: MoveState;
  /** The bucket of each database that is moved. */
  readonly buckets: ReadonlyMap<number, string>;
  /** The master's place in the plan. */
  readonly index: number;
  /** Finds the master again after a broken link. @throws LinkBroken if it may work later */
  readonly locate: () => Promise<Master>;
  /** Learns which keys Redis has written. */
  readonly verifier: Pick<Verifier, 'onWrite' | 'onAnyWrite'>;
  readonly note: Warn;
  readonly onHazard: Warn;
}

interface FollowedWrite extends Write {
  /** Where to go on once this write is applied. Null: with a new snapshot. */
  readonly position: Position | null;
  /** What must be compared again once this write is applied. */
  readonly changes?: Changes | undefined;
}

interface Changes {
  readonly databases: readonly number[];
  /** Null: any key of any database. */
  readonly keys: readonly Buffer[] | null;
}

type Writes = AsyncGenerator<FollowedWrite | typeof PAUSE, void>;

const ANY_KEY: Changes = { databases: [], keys: null };
const RETRY_MS = 500;
const [DEL, REPLACE] = ['DEL', 'REPLACE'].map(toBuffer);
/** These change no key. PFCOUNT only caches its answer, and functions are copied at the end. */
const IGNORED = new Set(
  'SELECT PING MULTI EXEC REPLCONF PUBLISH SPUBLISH SCRIPT FUNCTION PFCOUNT'.split(' '),
);
/** Redis sends these by itself when something expires, so they do not show that clients write. */
const DELETIONS = new Set(['DEL', 'UNLINK', 'HDEL']);
const SKIPS_NAMED = 20;

export class Follower {
  master: Master;
  /** What the target has applied. Null until a snapshot is loaded. */
  position: Position | null;
  /** Whether the link is up, and the snapshot loaded. */
  isStreaming = false;
  /** The keys of the current snapshot so far. */
  loadedKeys = 0;
  /** When a client's write or a snapshot was last read, or the master replaced. */
  writtenAtMs = performance.now();
  readonly #options: FollowerOptions;
  readonly #target: BucketLink;
  readonly #importer: Importer<FollowedWrite>;
  #link: ReplicaLink | null = null;
  #isStopped = false;
  #skips = 0;
  /** Those of the master's last INFO, which were reported. */
  #hazards: readonly string[] = [];
  /** Settles when the latest work of `inTurn` has ended. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(options: FollowerOptions, master: Master, position: Position | null) {
    const { state, index } = options;
    this.#options = options;
    this.master = master;
    this.position = position;
    this.#target = new BucketLink(options.target);
    this.#importer = new Importer(this.#target, options.note, {
      checkpoint: (last) => state.checkpoint(index, last.position),
      inTurn: (apply) => this.inTurn(apply),
      onPassed: (batch) => this.#onPassed(batch),
      onRefused: async ({ words, changes }, refusal) => {
        await state.checkOwner(this.#target);
        if (words.length === 0 || isDenied(refusal) || refusal.startsWith('OOM '))
          throw new Error(`the node refuses a write: ${refusal}`);
        this.#report(changes, this.#skip(words, refusal));
      },
    });
  }

  /** Returns after `stop`. @throws PsyncRefused, SourceLost, TakenOver, Error */
  async run(): Promise<void> {
    let isBroken = false;
    try {
      while (!this.#isStopped) {
        try {
          if (isBroken) await this.#locate();
          if (this.#isStopped) return;
          await this.#follow(() => {
            isBroken = false;
          });
        } catch (error) {
          if (this.#isStopped) return;
          if (!(error instanceof LinkBroken)) throw error;
          if (!isBroken) this.#note(`${error.message}; connecting again`);
          isBroken = true;
          await sleep(RETRY_MS);
        }
      }
    } finally {
      this.#target.close();
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#link?.close();
  }

  /** Drops the link, and finds the master again. A former master may keep its replicas for a long time. */
  onMasterReplaced(): void {
    this.#link?.close('it is no longer the master');
  }

  /** Gets the master's INFO, with the offset in it, about once a second. */
  onInfo(info: string, offset: number): void {
    const hazards = hazardsOf(info).map(
      (hazard) => `Redis at ${formatAddress(this.master.address)}: ${hazard}`,
    );
    for (const hazard of hazards) if (!this.#hazards.includes(hazard)) this.#options.onHazard(hazard);
    this.#hazards = hazards;
    // SHUTDOWN holds all writes until each replica has confirmed them or left.
    if (/^shutdown_in_milliseconds:/m.test(info) && this.position?.offset === offset)
      this.#link?.close('it shuts down');
  }

  /** Runs the work between two batches. */
  inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#turn.then(work);
    this.#turn = done.catch(() => {});
    return done;
  }

  async #locate(): Promise<void> {
    const master = await this.#options.locate();
    if (!isSameServer(master, this.master)) this.writtenAtMs = performance.now();
    this.master = master;
  }

  #onPassed(batch: readonly FollowedWrite[]): void {
    this.position = batch[batch.length - 1].position;
    for (const { changes, words } of batch) this.#report(changes, words);
  }

  #report(changes: Changes | undefined, words: readonly Buffer[]): void {
    if (changes === undefined) return;
    const { verifier } = this.#options;
    if (changes.keys === null) verifier.onAnyWrite();
    for (const database of changes.databases)
      for (const key of changes.keys ?? []) verifier.onWrite(database, key, words);
  }

  /** Ends only by throwing. */
  async #follow(onConnected: () => void): Promise<void> {
    const link = new ReplicaLink(this.master.address, this.#options.from.access);
    this.#link = link;
    try {
      const known = this.position;
      const { hasSnapshot, info, ...place } = await link.synchronize(known);
      onConnected();
      if (!hasSnapshot) this.#note(`going on at offset ${place.offset}`);
      else {
        await this.#checkSnapshot(link, known, place, info);
        if (known !== null)
          this.#note(
            'it no longer has the writes since the last run (repl-backlog-size): copying everything again',
          );
        this.position = null;
        await this.#importer.run(this.#snapshot(link, place));
      }
      // A snapshot has set the position, and otherwise Redis has accepted it.
      this.position = { ...(this.position as Position), ...place };
      this.isStreaming = true;
      for (;;) {
        const flushes: Writes[] = [];
        await this.#importer.run(this.#stream(link, this.position, (writes) => flushes.push(writes)));
        await this.#importer.run(flushes[0]);
      }
    } finally {
      this.isStreaming = false;
      link.close();
    }
  }

  /** A snapshot replaces the copy, so it must be whole, and have what the copy has. @throws SourceLost */
  async #checkSnapshot(
    link: ReplicaLink,
    known: Position | null,
    offered: StreamPlace,
    info: string,
  ): Promise<void> {
    const lost = (why: string): SourceLost =>
      new SourceLost(`Redis at ${formatAddress(this.master.address)}: ${why}`);
    const loss = known && lossOf({ ...known, offset: known.writtenOffset ?? known.offset }, offered, info);
    if (loss !== null) throw lost(loss);
    if ((await link.verifySnapshot()) > 0 || known !== null) return;
    // After an interrupted snapshot or a resharding, the copy has keys but no position.
    for await (const _deletion of this.#deletions([...this.#options.buckets.values()], null))
      throw lost('it is empty, but the copy has keys that it had sent');
  }

  async *#snapshot(link: ReplicaLink, place: StreamPlace): Writes {
    const { buckets, note } = this.#options;
    this.writtenAtMs = performance.now();
    this.loadedKeys = 0;
    yield this.#only(null);
    yield* this.#deletions([...buckets.values()], null);
    let bucket: string | undefined;
    let [database, hasFieldExpiry] = [0, false];
    for (const part of readSnapshot(link.input)) {
      if (part === MORE) await link.receive();
      else if (part.type === 'key') {
        bucket = buckets.get(part.database);
        if (bucket !== undefined) this.loadedKeys++;
      } else if (part.type === 'auxiliary' && part.name === 'repl-stream-db')
        database = Number(String(part.value));
      else if (bucket === undefined) continue;
      else if (part.type === 'omission') note(notWhole(part.key, part.why));
      else if (part.type === 'command') {
        const verb = upper(part.words[0]);
        hasFieldExpiry ||= verb === 'HPEXPIREAT';
        for (const words of translate(verb, part.words, Date.now()))
          yield { line: 0, words, bucket, position: null };
      }
    }
    yield this.#only({ ...place, database, hasFieldExpiry, writtenOffset: place.offset }, ANY_KEY);
  }

  /** Ends at FLUSHDB or FLUSHALL, which can list the keys to delete only once the writes before are applied. */
  async *#stream(link: ReplicaLink, start: Position, onFlush: (writes: Writes) => void): Writes {
    // This stores the new id after a failover of Redis.
    yield this.#only(start);
    const { buckets } = this.#options;
    const base = start.offset - link.input.offset;
    for (let position = start; ;) {
      const reading = readCommand(link.input);
      let next = reading.next();
      for (; next.done !== true; next = reading.next()) {
        if (link.isIdle) yield PAUSE;
        await link.receive();
      }
      const before = position;
      const { words } = next.value;
      const verb = upper(words[0]);
      const database = verb === 'SELECT' ? Number(String(words[1])) : before.database;
      const bucket = buckets.get(database);
      position = { ...before, offset: base + link.input.offset, database };
      if (verb === 'FLUSHALL' || (verb === 'FLUSHDB' && bucket !== undefined)) {
        this.writtenAtMs = performance.now();
        const flushed = verb === 'FLUSHDB' && bucket !== undefined ? [bucket] : [...buckets.values()];
        return onFlush(this.#flush(flushed, before, position));
      }
      if (verb === 'FUNCTION') this.writtenAtMs = performance.now();
      const databases = IGNORED.has(verb) ? [] : writtenDatabases(verb, words, database);
      if (databases.some((number) => buckets.has(number)))
        position = yield* this.#writesOf(verb, next.value, databases, before, position);
      else yield this.#only(position);
    }
  }

  /** Returns the position after the command. @param named The databases that it changes, whether they are moved or not. */
  *#writesOf(
    verb: string,
    command: StreamCommand,
    named: readonly number[],
    before: Position,
    after: Position,
  ): Generator<FollowedWrite, Position> {
    const { buckets } = this.#options;
    const commands = this.#commandsOf(verb, command, after.database, named);
    if (!DELETIONS.has(verb) || commands.length === 0) this.writtenAtMs = performance.now();
    const databases = named.filter((number) => buckets.has(number));
    const setsFieldExpiry = commands.some(([word]) => /^(HPEXPIREAT|HSETEX)$/.test(upper(word)));
    const position = {
      ...after,
      ...(setsFieldExpiry && { hasFieldExpiry: true }),
      ...(!DELETIONS.has(verb) && { writtenOffset: after.offset }),
    };
    if (commands.length === 0) yield this.#only(position, { databases, keys: writtenKeys(command) });
    for (const [at, words] of commands.entries())
      yield {
        line: 0,
        words,
        bucket: buckets.get(after.database) ?? '',
        position: at === commands.length - 1 ? position : before,
        changes: { databases, keys: writtenKeys({ words, isWhole: true }) },
      };
    return position;
  }

  #commandsOf(
    verb: string,
    { words, isWhole }: StreamCommand,
    selected: number,
    named: readonly number[],
  ): (readonly Buffer[])[] {
    const { buckets, from } = this.#options;
    if (!isWhole) return this.#skip(words, 'it is too long');
    if (isOfSearchIndex(verb)) return this.#skip(words, 'it defines a search index');
    if (!buckets.has(selected)) return this.#skip(words, 'it comes from a database that is not moved');
    if (verb === 'MOVE' && !buckets.has(named[1])) return [[DEL, words[1]]];
    // A single database may have another bucket than its number would choose.
    if (verb === 'COPY' && from.database !== null) return [[...words.slice(0, 3), REPLACE]];
    try {
      const commands = translate(verb, words, Date.now());
      // Finding a refused command in its batch takes several transactions.
      return commands.every((one) => COMMAND_TABLE.find(one[0]) !== null || keysOfMove(one) !== null)
        ? commands
        : this.#skip(words, 'there is no such command here');
    } catch (error) {
      if (error instanceof RdbError) return this.#skip(words, toError(error).message);
      throw error;
    }
  }

  async *#flush(buckets: readonly string[], before: Position, after: Position): Writes {
    yield* this.#deletions(buckets, before);
    yield this.#only(after, ANY_KEY);
  }

  /** Deletes key by key: other masters share the buckets, and a run that was taken over must not be able to drop one. */
  async *#deletions(buckets: readonly string[], position: Position | null): Writes {
    for (const bucket of buckets) {
      using link = new BucketLink({ ...this.#options.target, bucket });
      for await (const keys of scanKeys(link))
        for (const key of keys)
          if (holdsKey(this.master, key)) yield { line: 0, words: [DEL, key], bucket, position };
    }
  }

  #only(position: Position | null, changes?: Changes): FollowedWrite {
    return { line: 0, words: [], bucket: this.#target.bucket, position, changes };
  }

  #skip(words: readonly Buffer[], why: string): [] {
    if (++this.#skips <= SKIPS_NAMED)
      this.#note(
        `skipped '${words.slice(0, 2).map(printable).join(' ')}': ${why}. The finish copies what differs again`,
      );
    return [];
  }

  #note(message: string): void {
    this.#options.note(`Redis at ${formatAddress(this.master.address)}: ${message}`);
  }
}
