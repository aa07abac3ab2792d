/** A feed that resumes at its last position when a node fails, and asks the other nodes when one has lost that position. */
import type { Outcome } from '../../../base/errors.ts';
import type { Change, Changes } from '../../../wire/envelopedb_pb.ts';
import { hasCode } from '../driver_error.ts';
import type { Call } from './call.ts';
import type { Engine } from './engine.ts';
import { Inbox, type Reader, type Stream } from './inbox.ts';
import type { Fields } from './requests.ts';

export interface FeedItem {
  readonly change: Change;
  /** A feed from here reports this change again. */
  readonly before: string;
  /** A feed from here misses no later change. */
  readonly position: string;
}

export class FeedStream implements Stream<FeedItem> {
  readonly #engine: Engine;
  readonly #inbox = new Inbox<FeedItem>();
  /** Its position is that of the last response. */
  #feed: Fields<'feed'>;
  #timeoutMs: number;
  #call: Call<'feed'> | null = null;
  #onStarted: ((error: Error | null) => void) | null;
  /** The nodes that could not serve the current position, and the error of the first. */
  readonly #askedIds = new Set<number>();
  #expiry: Error | null = null;
  /** The position of the first unread change when the feed was closed. */
  #closedAt: string | null = null;

  /** @param timeoutMs Applies until `onStarted` is called, which happens at the first response or error. */
  constructor(
    engine: Engine,
    feed: Fields<'feed'>,
    timeoutMs: number,
    onStarted: (error: Error | null) => void,
  ) {
    this.#engine = engine;
    this.#feed = feed;
    this.#timeoutMs = timeoutMs;
    this.#onStarted = onStarted;
    this.#start(0);
  }

  /** A feed from here misses no change that has not been read. */
  get position(): string {
    return this.#closedAt ?? this.#inbox.first?.before ?? this.#feed.position ?? '';
  }

  next(reader: Reader<FeedItem>): void {
    this.#inbox.next(reader);
  }

  close(error?: Error): void {
    this.#closedAt = this.position;
    this.#call?.cancel();
    this.#inbox.close(error);
  }

  #start(nodeId: number): void {
    // A call that fails at once may start its successor before it is returned.
    let hasFailed = false;
    const done = (outcome: Outcome<Changes>): void => {
      hasFailed = !outcome.ok;
      if (outcome.ok) this.#onChanges(outcome.value);
      else this.#onError(outcome.error);
    };
    const call = this.#engine.call(
      { case: 'feed', value: this.#feed },
      { timeoutMs: this.#timeoutMs },
      done,
      nodeId,
    );
    if (!hasFailed) this.#call = call;
  }

  #onChanges({ changes, position }: Changes): void {
    const call = this.#call;
    if (call === null) return;
    const before = this.#feed.position || position;
    if (position !== before) this.#askedIds.clear();
    this.#expiry = null;
    this.#feed = { ...this.#feed, position };
    call.body = { case: 'feed', value: this.#feed };
    this.#timeoutMs = Number.POSITIVE_INFINITY;
    call.restartTimeout(this.#timeoutMs);
    const items = changes.map((change, at) => ({
      change,
      before,
      position: at === changes.length - 1 ? position : before,
    }));
    const { attempts } = call;
    this.#inbox.push(items, () => call.credit(attempts));
    this.#reportStart(null);
  }

  #onError(error: Error): void {
    if (hasCode(error, 'FEED_EXPIRED')) {
      this.#expiry ??= error;
      this.#askedIds.add(this.#call?.nodeId ?? 0);
    }
    const expiry = hasCode(error, 'CLOSED') || hasCode(error, 'TIMEOUT') ? null : this.#expiry;
    const nodeId = this.#engine.nodeIds.find((id) => !this.#askedIds.has(id));
    if (expiry !== null && nodeId !== undefined) {
      this.#askedIds.add(nodeId);
      this.#start(nodeId);
      return;
    }
    this.#inbox.end(expiry ?? error);
    this.#reportStart(expiry ?? error);
  }

  #reportStart(error: Error | null): void {
    const onStarted = this.#onStarted;
    this.#onStarted = null;
    onStarted?.(error);
  }
}
