/**
 * The stream requests before peer revision 12, which follow Redis 7.0. 1.2.0 still sends XADD and XTRIM in this form if they trim
 * exactly. The reads are here because a logged transaction may hold them, and a session stores their answers.
 */

import { compareBytes, fromUtf8 } from '../codec/bytes.ts';
import {
  AnswerList,
  countResult,
  listResult,
  NOTHING,
  valueResult,
} from '../kinds/collection/answer_list.ts';
import { add, NODE_ENTRIES, trim } from '../kinds/stream/adding.ts';
import { autoClaim, Claims, claim } from '../kinds/stream/claiming.ts';
import { setId } from '../kinds/stream/editing.ts';
import { entryResult } from '../kinds/stream/entry_fields.ts';
import { type Consumer, Group, type Position } from '../kinds/stream/group.ts';
import { createConsumer, createGroup, moveGroup, type Placement } from '../kinds/stream/group_commands.ts';
import { type Delivery, deliver, deliverAgain, read } from '../kinds/stream/reading.ts';
import { increased, Stream, timeOf } from '../kinds/stream/stream.ts';
import { type Id, isZero } from '../kinds/stream/stream_id.ts';
import type { Streams } from '../kinds/stream/streams_answer.ts';
import { operationOf } from '../kv/operations/operation.ts';
import type { LiveKeys } from '../kv/records/live_keys.ts';
import { NO_VALUE } from '../kv/requests/answers.ts';
import { bytesOf, itemsOf } from '../kv/requests/division.ts';
import type { RequestOf } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { isWork } from '../kv/slices.ts';
import type { Work } from '../kv/work.ts';
import { FailingSpace } from './failing_space.ts';
import { installOldForm } from './old_form.ts';

installOldForm('stream-add', { tag: 'stream-add', run: (keys, write) => add(keys, write, toHundreds) });
installOldForm('stream-trim', { tag: 'stream-trim', run: (keys, write) => trim(keys, write, toHundreds) });
installOldForm('stream-set-id', {
  tag: 'stream-set-id',
  run: (keys, write) => setId(Stream.require(keys, write), write),
});
installOldForm('stream-create-group', {
  tag: 'stream-create-group',
  run: (keys, write) => createGroup(keys, write, asGiven),
});
installOldForm('stream-move-group', {
  tag: 'stream-move-group',
  run: (keys, write) => moveGroup(keys, write, asGiven),
});
installOldForm('stream-create-consumer', {
  tag: 'stream-create-consumer',
  run: (keys, write) => createConsumer(keys, write, timeOf(keys)),
});
installOldForm('stream-claim', {
  tag: 'stream-claim',
  run: (keys, write) => claim(new OldClaims(keys, write, new FailingSpace()), write),
});
installOldForm('stream-auto-claim', {
  tag: 'stream-auto-claim',
  run: (keys, write) => autoClaim(new OldClaims(keys, write, new FailingSpace()), write),
});
installOldForm('stream-read', {
  tag: 'stream-read',
  run: (keys, request) => read(keys, request, new AllStreams()),
});
installOldForm('stream-deliver', {
  tag: 'stream-deliver',
  run: (keys, write) => deliver(keys, write, new AllStreams(), deliverFrom),
});
for (const type of ['stream-info', 'stream-groups', 'stream-consumers'] as const)
  installOldForm(type, { tag: type, run: describe });

function toHundreds(allowed: number): number {
  return allowed - (allowed % NODE_ENTRIES);
}

function asGiven(stream: Stream, { lastId, entriesRead }: Placement): Position {
  return { lastId: lastId ?? stream.lastId, entriesRead };
}

/** A consumer that claims nothing is not created. */
class OldClaims extends Claims {
  override *finish(result: Result): Work<Result> {
    const whole = new AnswerList();
    for (const part of itemsOf(result)) whole.add(part);
    yield* this.group.save();
    return result;
  }
}

/** Takes every entry, and fails if they are too many for an answer. */
class AllStreams implements Streams {
  readonly #streams = new AnswerList();
  #key = NO_VALUE;
  #entries = new AnswerList();

  begin(key: Uint8Array): void {
    this.#key = valueResult(new Uint8Array(key));
    this.#entries = new AnswerList();
  }

  wantsMore(count: number): boolean {
    return this.#entries.count < count;
  }

  add(entry: Result): boolean {
    this.#entries.add(entry);
    return true;
  }

  end(listed: 'if-any' | 'even-empty'): void {
    if (this.#entries.count > 0 || listed === 'even-empty')
      this.#streams.add(listResult([this.#key, this.#entries.result()]));
  }

  result(): Result {
    return this.#streams.count > 0 ? this.#streams.result('pair-map') : NOTHING;
  }
}

/** Each delivery makes the consumer active, and one that gets nothing new is not created. */
function* deliverFrom(
  group: Group,
  write: Delivery,
  after: Id | null,
  nowMs: number,
  answer: Streams,
): Work<void> {
  const { count } = write;
  const activate = (): Consumer => group.activateConsumer(write.consumer, nowMs);
  if (after !== null) return yield* deliverAgain(group, activate(), { after, count, nowMs }, answer);
  const { stream } = group;
  let { position } = group;
  let consumer: Consumer | null = null;
  const cursor = stream.entries.cursor(stream.rankAfter(position.lastId));
  while (answer.wantsMore(count) && cursor.next()) {
    const id = cursor.key();
    answer.add(yield* entryResult(id, cursor.value()));
    consumer ??= activate();
    const { entriesRead } = position;
    const isCounted = !hasGapFrom(stream, id) && entriesRead !== null;
    position = {
      lastId: id,
      entriesRead: isCounted ? increased(entriesRead) : countAddedThrough(stream, id),
    };
    if (write.needsAck)
      group.setPending(
        { id, owner: consumer.number, deliveredAtMs: nowMs, deliveries: 1 },
        group.findPending(id),
      );
    yield group.takeCost();
  }
  if (consumer !== null) group.moveTo(position);
}

/** As in `read_counter.ts`, but these miss entries that were trimmed before they were read. */
function hasGapFrom(stream: Stream, id: Id): boolean {
  return stream.entries.size > 0 && compareBytes(id, stream.maxDeletedId) <= 0 && hasGap(stream);
}

function hasGap(stream: Stream): boolean {
  return !isZero(stream.maxDeletedId) && compareBytes(stream.firstId, stream.maxDeletedId) <= 0;
}

function countAddedThrough(stream: Stream, id: Id): number | null {
  const { entriesAdded, entries } = stream;
  const fromLast = compareBytes(id, stream.lastId);
  if (entriesAdded === 0 || (entries.size === 0 && fromLast <= 0)) return entriesAdded;
  if (fromLast >= 0) return fromLast === 0 ? entriesAdded : null;
  const fromFirst = compareBytes(id, stream.firstId);
  if (fromFirst > 0 || hasGap(stream)) return null;
  return entriesAdded - entries.size + (fromFirst === 0 ? 1 : 0);
}

function lagOf({ stream, position: { lastId, entriesRead } }: Group): Result {
  if (stream.entriesAdded === 0) return countResult(0);
  const read =
    entriesRead === null || hasGapFrom(stream, lastId) ? countAddedThrough(stream, lastId) : entriesRead;
  return read === null ? NO_VALUE : countResult(stream.entriesAdded - read);
}

/** Today's answer of XINFO, with the old lags and without the consumers' last activity. */
function* describe(
  keys: LiveKeys,
  request: RequestOf<'stream-info' | 'stream-groups' | 'stream-consumers'>,
): Work<Result> {
  const started = operationOf(request).run(keys, request);
  const answer = isWork(started) ? yield* started : started;
  // Reading the groups again must not count towards the limit of a transaction.
  const { touchedBytes } = keys;
  const groups = Group.all(Stream.require(keys, request));
  const rewrite = (result: Result): Result => {
    if (result.type === 'list') return listResult(result.items.map(rewrite));
    if (result.type !== 'map') return result;
    const [facts, kept] = [itemsOf(result.items[1]), [] as Result[]];
    for (let at = 0; at < facts.length; at += 2) {
      const name = fromUtf8(bytesOf(facts[at]) as Uint8Array);
      if (name === 'inactive' || name === 'active-time') continue;
      kept.push(facts[at], name === 'lag' ? lagOf(groups.next().value) : rewrite(facts[at + 1]));
    }
    return listResult(kept, 'map');
  };
  const old = rewrite(answer);
  keys.touchedBytes = touchedBytes;
  return old;
}
