/**
 * Another database. It gets the values of a direct run by the ways on which they leave or enter a cluster, and must then have the
 * model's: the same parts in a snapshot of the change stream, and the same replies.
 */
import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { EventBatch } from '../../../src/changes/stream/event_batch.ts';
import { addEventsOfKey, timeless } from '../../../src/changes/stream/key_events.ts';
import { finish } from '../../../src/kv/work.ts';
import {
  END_FRAME,
  FrameReader,
  type PackedRecord,
  unpackRecord,
} from '../../../src/protocol/export_frames.ts';
import type { Words as AnyWords } from '../../../src/protocol/kind_exchange.ts';
import type { SimRandom } from '../../env/random.ts';
import { DATABASES } from '../model/command.ts';
import { SMALL_MEMBERS_MAX } from '../model/commands/members.ts';
import { sealed, stringOf } from '../model/commands/payloads.ts';
import type { Stream } from '../model/commands/stream_content.ts';
import { type Draft, nameOf, type Stored, type Type, type Value } from '../model/database.ts';
import { execute } from '../model/execute.ts';
import { compactString } from '../model/rdb/packing.ts';
import { payloadOf, rdbValuesOf } from '../model/rdb/values.ts';
import { bytesOf, describe, ErrorReply, matches, type Reply, textOf } from '../model/reply.ts';
import type { Words } from '../model/syntax.ts';
import { dumpOf } from '../model/table.ts';
import { differenceOf } from '../world/audit/follower/expected_parts.ts';
import { RebuiltKeys } from '../world/audit/follower/rebuilt_keys.ts';
import { problemOfRecords } from '../world/audit/records.ts';
import type { Task } from './host.ts';
import type { Route, Setup } from './steps.ts';
import { Subject } from './subject.ts';

const ORIGIN = { position: { history: '', shard: null, index: 0 }, timeMs: 0, transaction: '', id: '' };
/** Their dumps show more than a copy gets, such as revisions and idle times. */
const ONLY_PARTS = new Set<Type>(['string', 'stream']);
const DEFAULT_RETENTION = 100;
const EXPORT_PARTS = 16;
const DAMAGED = 'damaged';
/** A payload ends with a version and a checksum. */
const [FOOTER_BYTES, CHECKSUM_BYTES] = [10, 8];

export class Copy {
  /** A large hash is copied in the order of its fields' names. As in Redis, it does not regain its order when it shrinks. */
  #hasUnorderedHash = false;
  /** How many replies were compared with the model. */
  checked = 0;
  readonly #subject: Subject;

  constructor(setup: Setup) {
    this.#subject = new Subject({
      ...setup,
      peerRevision: PEER_REVISION,
      store: { ...setup.store, memtableBytes: 1 << 17 },
    });
  }

  /** Moves the time, which must not go back. */
  passTo(nowMs: number): void {
    this.#subject.wallMs = nowMs;
    this.#run(this.#subject.host.write({ type: 'tick' }));
  }

  /** @throws Error if one is refused. */
  apply(database: number, commands: readonly AnyWords[]): void {
    for (const command of commands) {
      const words = command.map((word) => (typeof word === 'string' ? word : textOf(word)));
      const reply = this.#ask(database, words);
      if (reply instanceof ErrorReply)
        throw new Error(`a copy answers ${describe(words)} with ${reply.text}`);
    }
  }

  /** @param stored What the copy must have, in the place of the draft's record. @throws Error */
  compare(stored: Stored, draft: Draft): void {
    const { database, key } = stored;
    const { machine, store } = this.#subject.host;
    const batch = new EventBatch({ buckets: [], prefixes: [] }, []);
    const after = timeless(store, { ...machine.state });
    const versions = { before: null, after, nowMs: 0, cause: 'snapshot', touchedIn: () => [] } as const;
    const rebuilt = new RebuiltKeys();
    const named = { bucket: `db${database}`, key: Uint8Array.from(bytesOf(key)) };
    if (after.find(named.bucket, named.key) !== null)
      finish(addEventsOfKey(batch, ORIGIN, 0, named, versions));
    for (const event of batch.take()) if (event.key !== null) rebuilt.apply(event);
    const difference = differenceAt(rebuilt, asCopied(stored, rebuilt), draft.moment.nowMs(key), 'corrected');
    if (difference !== null) throw new Error(`a copy of ${key} has ${difference}`);
    draft.changes.set(nameOf(database, key), stored);
    if (stored.type === 'hash' && stored.content.size > SMALL_MEMBERS_MAX) this.#hasUnorderedHash = true;
    const hasOnlyParts = ONLY_PARTS.has(stored.type) || (stored.type === 'hash' && this.#hasUnorderedHash);
    for (const action of hasOnlyParts ? [] : dumpOf(stored)) {
      const [reply, answer] = [this.#ask(database, action), execute({ database, action }, draft, 'one')];
      if (!matches(answer, reply))
        throw new Error(
          `a copy answers ${describe(action)} with ${describe(reply)}, not ${describe(answer)}`,
        );
      this.checked++;
    }
  }

  /** Sends a payload that ends too early, and one with another byte. The second may well be valid. @throws Error */
  tryDamaged(payload: string, random: SimRandom): void {
    const [body, version] = [payload.slice(0, -FOOTER_BYTES), payload.slice(-FOOTER_BYTES, -CHECKSUM_BYTES)];
    const at = random.between(1, body.length - 1);
    const restore = (bytes: string): Reply =>
      this.#ask(DATABASES[0], ['RESTORE', DAMAGED, '0', sealed(bytes + version)]);
    if (!(restore(body.slice(0, at)) instanceof ErrorReply) || this.has(DATABASES[0], DAMAGED))
      throw new Error(`RESTORE takes the first ${at} bytes of ${describe(payload)}`);
    const byte = random.pick([0, 0xff, body.charCodeAt(at) ^ (1 << random.below(8))]);
    const reply = restore(body.slice(0, at) + String.fromCharCode(byte) + body.slice(at + 1));
    const problem = problemOfRecords(this.#subject.host.store);
    if (problem !== null) throw new Error(`after a damaged payload, ${problem}`);
    if (this.#ask(DATABASES[0], ['DEL', DAMAGED]) === 1 && reply !== 'OK')
      throw new Error(`RESTORE makes a key, and answers ${describe(reply)}`);
    this.checked++;
  }

  /** The commands that make its own key elsewhere. */
  commandsFor(stored: Stored, route: Route): readonly AnyWords[] | null {
    return this.#run(
      commandsFor(stored, route, (words) => this.#subject.connection.ask(stored.database, words)),
    );
  }

  has(database: number, key: string): boolean {
    return this.#ask(database, ['EXISTS', key]) === 1;
  }

  #ask(database: number, words: Words): Reply {
    return this.#run(this.#subject.connection.ask(database, words));
  }

  #run<T>(task: Task<T>): T {
    const subject = this.#subject;
    const values: T[] = [];
    subject.run(
      (function* () {
        values.push(yield* task);
      })(),
    );
    if (values.length === 0) throw new Error(`in a copy: ${subject.computer.failure}`);
    return values[0];
  }
}

/** A copy of a stream may lack its settings of idempotency if they are the default ones. */
function asCopied(stored: Stored, { keys }: RebuiltKeys): Stored {
  if (stored.type !== 'stream' || keys.values().some(({ rows }) => rows.has('retention'))) return stored;
  const { idempotency, ...content } = stored.content;
  const isDefault = idempotency?.seconds === DEFAULT_RETENTION && idempotency.idsMax === DEFAULT_RETENTION;
  return isDefault ? { ...stored, content } : stored;
}

/** How the rebuilt key differs from the live record, or null. The stream has expired fields until they are swept. */
export function differenceAt(
  { keys }: RebuiltKeys,
  stored: Stored,
  nowMs: number,
  clocks: 'steady' | 'corrected',
): string | null {
  const rebuilt = keys.get(`db${stored.database} ${stored.key}`);
  if (rebuilt === undefined) return 'nothing';
  const rows = new Map([...rebuilt.rows].filter(([, row]) => !(Number(row.expires_at_ms) <= nowMs)));
  return differenceOf({ ...rebuilt, rows }, stored, (ms) => ms, clocks);
}

/** The commands that make the key elsewhere. Null if the route does not take its type. */
export function* commandsFor(
  stored: Stored,
  route: Route,
  ask: (words: Words) => Task<Reply>,
): Task<readonly AnyWords[] | null> {
  const { key, type, expiresAtMs } = stored;
  const restoring = (payload: string): Words[] => [
    ['RESTORE', key, `${expiresAtMs ?? 0}`, payload, 'ABSTTL'],
  ];
  if (!isCarried(stored, route)) return null;
  if (route === 'EXPORT') return yield* exported(key, ask);
  if (route === 'DUMP') return restoring(`${yield* ask(['DUMP', key])}`);
  const values = rdbValuesOf(stored, route % 2 === 0 ? stringOf : compactString);
  // Only the last encoding of a stream has all its counters.
  const value = type === 'stream' ? values.at(-1) : values.at((route >> 1) % values.length);
  return value === undefined ? null : restoring(payloadOf(value));
}

/** Whether the route takes all of the value. */
function isCarried({ type, content }: Value, route: Route): boolean {
  if (route !== 'EXPORT') {
    // The model's payloads have no settings of idempotency, and no entries that XNACK has released.
    if (type === 'stream' && route !== 'DUMP')
      return !content.idempotency && pendingOf(content).every(([, { consumer }]) => consumer !== null);
    return type !== 'vectorset';
  }
  // The tool adds the links from the other keys.
  if (type === 'TSDB-TYPE') return content.source === null && content.rules.length === 0;
  if (type === 'stream') return pendingOf(content).every(([id]) => content.entries.has(id));
  return type !== 'string' && type !== 'sketch';
}

function pendingOf({ groups }: Stream) {
  return [...groups.values()].flatMap(({ pending }) => [...pending]);
}

/**
 * Whether no command makes such a value: a group that has read more entries than were added, or a series whose retention is held back
 * by a sample in the future. That one ends its samples at its writes, and a copy gets other writes.
 */
export function cannotBeCopied({ type, content }: Value, nowMs: number): boolean {
  if (type === 'stream')
    return content.groups.values().some(({ entriesRead }) => (entriesRead ?? 0) > content.entriesAdded);
  if (type !== 'TSDB-TYPE' || content.retentionMs === 0) return false;
  const lastMs = content.samples.at(-1)?.[0] ?? 0;
  return lastMs > nowMs || content.horizonMs < lastMs - content.retentionMs;
}

function* exported(key: string, ask: (words: Words) => Task<Reply>): Task<AnyWords[]> {
  for (let count = EXPORT_PARTS; ; count *= EXPORT_PARTS) {
    const parts = yield* ask(['EXPORT', key, `${count}`]);
    if (!Array.isArray(parts)) throw new Error(`EXPORT ${key} answers ${describe(parts)}`);
    if (parts.at(-1) !== null) continue;
    const reader = new FrameReader();
    reader.push(bytesOf(parts.join('').slice(0, -END_FRAME.length)));
    const commands: AnyWords[] = [];
    for (let frame = reader.next(); frame !== undefined; frame = reader.next())
      if (Array.isArray(frame))
        for (const record of frame as PackedRecord[]) commands.push(unpackRecord(bytesOf(key), record).words);
    return commands;
  }
}
