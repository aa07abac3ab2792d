/**
 * The changes of a stream: each `entry`, `group`, `consumer`, `pending` entry and `idempotency_id`, its `counters` and its
 * `retention`. `change_commands.ts` applies them.
 *
 * - An entry that is removed from the front is marked as `trimmed`.
 * - The counters are left out if they only count the added entries.
 * - A group that is destroyed takes its consumers and pending entries with it.
 * - A pending entry that XNACK has released has no consumer.
 * - No command makes an id pending whose entry is gone. So a new stream gets a `placeholder` for each such id among its entries,
 *   and loses it after its groups.
 */

import { assert } from '../../base/assert.ts';
import { compareBytes, equalBytes } from '../../codec/bytes.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import type {
  Comparison,
  KindChanges,
  MemberChange,
  MemberChanges,
  MemberFields,
  ValueVersion,
} from '../../protocol/kind_changes.ts';
import { changesOfKeys, TreeComparison } from '../collection/tree_changes.ts';
import { commands } from './change_commands.ts';
import { unpackFields } from './entry_fields.ts';
import { Group, type GroupRecord, NOBODY, parseGroupRecord } from './group.ts';
import { parseMessageRecord } from './producers.ts';
import { Stream } from './stream.ts';
import { adjacentId, type Id, idText, isZero, ZERO_ID } from './stream_id.ts';

export const STREAM_CHANGES: KindChanges = {
  compare: (comparison) => new StreamComparison(comparison).changes(),
  canUpdate: (before, after) => new StreamComparison({ before, after, touched: null }).isContinued(),
  commands,
};

/** Describes the parts of one version. */
class Version {
  readonly stream: Stream;
  readonly #version: ValueVersion;
  /** By their numbers, as far as they have been needed. */
  readonly #groups = new Map<number, Group>();
  readonly #unseen: Generator<Group>;

  constructor(version: ValueVersion) {
    this.#version = version;
    this.stream = Stream.open(version.keys, version.key);
    this.#unseen = Group.all(this.stream);
  }

  get counters(): MemberFields {
    const { lastId, entriesAdded, maxDeletedId } = this.stream;
    return { last_id: idText(lastId), entries_added: entriesAdded, max_deleted_id: idText(maxDeletedId) };
  }

  get retention(): MemberFields | null {
    const { retention } = this.stream;
    return retention && { seconds: retention.seconds, ids_max: retention.idsMax };
  }

  entry(id: Id): MemberFields | null {
    const packed = this.stream.entries.get(id);
    return packed && { id: idText(id), fields: unpackFields(packed) };
  }

  /** Whether all its entries are above the id. */
  beginsAfter(id: Id): boolean {
    return this.stream.entries.rankOf(id) === 0;
  }

  group(number: number): Group | null {
    while (!this.#groups.has(number)) {
      const { value: group } = this.#unseen.next();
      if (group === undefined) return null;
      this.#groups.set(group.number, group);
    }
    return this.#groups.get(number) ?? null;
  }

  fieldsOf(record: GroupRecord): MemberFields | null {
    const group = record.part === 'group' ? Group.find(this.stream, record.name) : this.group(record.group);
    if (group === null) return null;
    const wall = (ms: number): number => toWallMs(this.#version.keys.state, ms);
    if (record.part === 'group') return fieldsOfGroup(group);
    if (record.part === 'consumer') {
      const consumer = group.findConsumer(record.name);
      return (
        consumer && {
          group: group.name,
          consumer: consumer.name,
          seen_at_ms: wall(consumer.seenAtMs),
          ...(consumer.activeAtMs !== null && { active_at_ms: wall(consumer.activeAtMs) }),
        }
      );
    }
    const pending = group.findPending(record.id);
    return (
      pending && {
        group: group.name,
        id: idText(pending.id),
        ...(pending.owner !== NOBODY && {
          consumer: group.ownerName(pending),
          delivered_at_ms: wall(pending.deliveredAtMs),
        }),
        deliveries: pending.deliveries,
        ...(!this.stream.entries.has(pending.id) && { entry: 'deleted' }),
      }
    );
  }

  /** Null if the record has no number of its own, or the version lacks it. */
  numberOf(record: GroupRecord): number | null {
    if (record.part === 'group') return Group.find(this.stream, record.name)?.number ?? null;
    if (record.part === 'pending') return null;
    return this.group(record.group)?.findConsumer(record.name)?.number ?? null;
  }

  /** The pending ids whose entries are gone, in order and each once. Between them it yields its cost. */
  *orphanedIds(): Generator<Id | number, void, void> {
    const { stream } = this;
    const lists: { readonly group: Group; next: Id | null }[] = [];
    for (const group of Group.all(stream)) {
      lists.push({ group, next: group.firstPending(ZERO_ID, null)?.id ?? null });
      yield group.takeCost();
    }
    for (;;) {
      let id: Id | null = null;
      for (const { next } of lists)
        if (next !== null && (id === null || compareBytes(next, id) < 0)) id = next;
      if (id === null) return;
      if (!stream.entries.has(id)) yield id;
      for (const list of lists)
        if (list.next !== null && equalBytes(list.next, id))
          list.next = list.group.firstPending(adjacentId(id, 1), null)?.id ?? null;
      yield stream.groups.takeCost() + lists.length / 16;
    }
  }
}

class StreamComparison {
  readonly #trees: TreeComparison;
  readonly #before: Version | null;
  readonly #after: Version | null;

  constructor(comparison: Comparison) {
    this.#trees = new TreeComparison(comparison);
    this.#before = comparison.before && new Version(comparison.before);
    this.#after = comparison.after && new Version(comparison.after);
  }

  *changes(): MemberChanges {
    const [before, after] = [this.#before, this.#after];
    if (after === null)
      yield* changesOfKeys('entry', this.#trees.changedKeys(0), (side, id) =>
        side === 'after' ? null : (before?.entry(id) ?? null),
      );
    else if (before === null) yield* this.#ofNewStream(after);
    else {
      yield* this.#ofEntries(before, after);
      yield* this.#ofGroups();
    }
  }

  /** Whether the second version could have come from the first by a command of streams. The first is small. */
  isContinued(): boolean {
    const [before, after] = [this.#before, this.#after];
    assert(before !== null && after !== null, 'a stream continues another');
    const [old, now] = [before.stream, after.stream];
    if (compareBytes(now.lastId, old.maxDeletedId) < 0) return false;
    if (isZero(now.maxDeletedId) && !isZero(old.maxDeletedId)) return false;
    if (old.retention !== null && now.retention === null) return false;
    // One command adds one entry, and one group or consumer.
    if (now.entries.size > old.entries.size + 1 || now.lastNumber > old.lastNumber + 1) return false;
    if (now.groups.size > 3 * (old.groups.size + now.entries.size + 1)) return false;
    for (const id of this.#trees.changedKeys(0)) {
      if (typeof id === 'number') continue;
      if (now.entries.has(id) && compareBytes(id, old.lastId) <= 0) return false;
      // A removed entry was trimmed, or XDEL has counted it.
      if (!now.entries.has(id) && !after.beginsAfter(id) && compareBytes(id, now.maxDeletedId) > 0)
        return false;
    }
    for (const key of this.#trees.changedKeys(1)) {
      const record = typeof key === 'number' || !now.groups.has(key) ? null : parseGroupRecord(key);
      if (record === null) continue;
      const [earlier, number] = [before.numberOf(record), after.numberOf(record)];
      if (number !== null && (earlier === null ? number <= old.lastNumber : number !== earlier)) return false;
      if (record.part === 'pending' && !now.entries.has(record.id)) return false;
    }
    return true;
  }

  *#ofNewStream(after: Version): MemberChanges {
    const { stream } = after;
    const entries = stream.entries.cursor();
    const added = (part: string, fields: MemberFields | null): MemberChange => ({
      part,
      before: null,
      after: fields,
    });
    let [hasEntry, placeholders] = [entries.next(), 0];
    for (const id of after.orphanedIds()) {
      if (typeof id === 'number') {
        yield id;
        continue;
      }
      for (; hasEntry && compareBytes(entries.key(), id) < 0; hasEntry = entries.next())
        yield added('entry', after.entry(entries.key()));
      yield added('placeholder', { id: idText(id) });
      placeholders++;
    }
    for (; hasEntry; hasEntry = entries.next()) yield added('entry', after.entry(entries.key()));
    if (placeholders === 0) {
      yield added('counters', after.counters);
      return yield* this.#ofGroups();
    }
    for (const change of this.#ofGroups()) {
      // The placeholder stands for the entry here.
      if (typeof change === 'number' || change.after?.entry === undefined) yield change;
      else {
        const { entry: _entry, ...fields } = change.after;
        yield added(change.part, fields);
      }
    }
    for (const id of after.orphanedIds())
      yield typeof id === 'number' ? id : removed('placeholder', { id: idText(id) }, after.beginsAfter(id));
    yield added('counters', after.counters);
    // A group cannot have read more entries than were added so far.
    for (const group of Group.all(stream))
      yield { part: 'group', before: fieldsOfGroup(group), after: fieldsOfGroup(group) };
  }

  *#ofEntries(before: Version, after: Version): MemberChanges {
    const [old, now] = [before.stream, after.stream];
    let [lastId, entriesAdded, isImplied] = [old.lastId, old.entriesAdded, true];
    for (const id of this.#trees.changedKeys(0)) {
      const entry = typeof id === 'number' ? null : after.entry(id);
      if (typeof id === 'number') yield id;
      else if (entry === null) {
        const isTrimmed = after.beginsAfter(id);
        isImplied &&= isTrimmed;
        yield removed('entry', before.entry(id) ?? {}, isTrimmed);
      } else {
        [lastId, entriesAdded] = [id, entriesAdded + 1];
        yield { part: 'entry', before: null, after: entry };
      }
    }
    isImplied &&=
      equalBytes(lastId, now.lastId) &&
      entriesAdded === now.entriesAdded &&
      equalBytes(old.maxDeletedId, now.maxDeletedId);
    if (!isImplied) yield { part: 'counters', before: before.counters, after: after.counters };
  }

  /** All that the second tree holds, and the retention. */
  *#ofGroups(): MemberChanges {
    const [old, now] = [this.#before, this.#after as Version];
    const [earlier, retention] = [old?.retention ?? null, now.retention];
    if (earlier?.seconds !== retention?.seconds || earlier?.ids_max !== retention?.ids_max)
      yield { part: 'retention', before: earlier, after: retention };
    for (const key of this.#trees.changedKeys(1)) {
      yield typeof key === 'number' ? key : 1;
      if (typeof key === 'number') continue;
      const message = parseMessageRecord(key);
      if (message !== null) {
        const { producer, idempotencyId, id } = message;
        const fields = { producer, idempotency_id: idempotencyId, id: idText(id) };
        const isAdded = now.stream.groups.has(key);
        yield { part: 'idempotency_id', before: isAdded ? null : fields, after: isAdded ? fields : null };
        continue;
      }
      const record = parseGroupRecord(key);
      if (record === null || (record.part !== 'group' && now.group(record.group) === null)) continue;
      yield { part: record.part, before: old?.fieldsOf(record) ?? null, after: now.fieldsOf(record) };
    }
  }
}

function fieldsOfGroup({ name, position: { lastId, entriesRead } }: Group): MemberFields {
  return { group: name, last_id: idText(lastId), ...(entriesRead !== null && { entries_read: entriesRead }) };
}

function removed(part: string, fields: MemberFields, isTrimmed: boolean): MemberChange {
  return { part, before: isTrimmed ? { ...fields, trimmed: 1 } : fields, after: null };
}
