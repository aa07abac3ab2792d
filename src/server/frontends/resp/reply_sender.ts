/**
 * Sends a connection's long answers, and the replies between them. It fetches the next piece when the connection has taken the last,
 * so a slow client costs one piece of memory. The session executes no command meanwhile.
 *
 * RESP cannot take back the beginning of a list. If an answer ends early, the connection is therefore closed.
 */

import { sometimes } from '../../../base/rare.ts';
import { joinInSlab } from '../../../codec/slab.ts';
import type { Timer } from '../../../io/clock.ts';
import { PIECE_BYTES } from '../../../kv/reads/long_answer.ts';
import { ANSWER_LAPSE_MS } from '../../../replica/open_answers.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { MemoryHolder } from '../../connection/client_memory.ts';
import type { FrontendParts } from '../conversation/frontend_parts.ts';
import type { LongAnswerRest } from './long_list.ts';

/** The memory of an answer besides its unsent bytes, in pieces: the items as objects, and the cached nodes of its tree. */
const HELD_PIECES = 6;
const TOUCH_MS = ANSWER_LAPSE_MS / 10;
/** How long a connection that is to close may go on with its long answers. */
const CLOSING_MS = 1000;

/** The items of a list whose header is sent before it, and the replies after it. */
interface QueuedAnswer {
  readonly list: LongAnswerRest;
  readonly following: Uint8Array[];
  /** The pushes after those. */
  readonly pushes: Uint8Array[];
}

export class ReplySender {
  /** When the latest piece was written. */
  activeAtMs = Number.NEGATIVE_INFINITY;
  readonly #replies: QueuedAnswer[] = [];
  readonly #client: ClientState;
  readonly #parts: FrontendParts;
  readonly #session: MemoryHolder;
  readonly #proceed: () => void;
  readonly #holdsInputBack: () => boolean;
  #isFetching = false;
  #awaitsDrain = false;
  #isStopped = false;
  #touchedAtMs = 0;
  #deadline: Timer | null = null;

  /**
   * @param proceed Lets the session go on. It calls `resume`.
   * @param holdsInputBack Whether the session has stopped reading, and could buffer more replies. A client that sends its whole
   * pipeline before it reads would then wait for ever, so the sender writes ahead.
   */
  constructor(
    client: ClientState,
    parts: FrontendParts,
    session: MemoryHolder,
    proceed: () => void,
    holdsInputBack: () => boolean,
  ) {
    this.#client = client;
    this.#parts = parts;
    this.#session = session;
    this.#proceed = proceed;
    this.#holdsInputBack = holdsInputBack;
  }

  get isBusy(): boolean {
    return this.#replies.length > 0;
  }

  get heldBytes(): number {
    if (!this.isBusy) return 0;
    let bytes = HELD_PIECES * PIECE_BYTES.value + this.#client.waitingPushBytes;
    for (const { list, following } of this.#replies)
      bytes += following.reduce((sum, { length }) => sum + length, list.knownBytes);
    return bytes;
  }

  /** Queues the items of a list, to be sent in a later turn. Returns the place for the replies after it. */
  addLongAnswer(list: LongAnswerRest): Uint8Array[] {
    const following: Uint8Array[] = [];
    this.#replies.push({ list, following, pushes: [] });
    if (this.#isStopped) this.stop();
    else if (this.#replies.length === 1) {
      this.#awaitsDrain = false;
      this.#continueLater();
    }
    return following;
  }

  /** Writes a push, which must not come inside a long answer. Returns how many bytes the client has not read. */
  push(bytes: Uint8Array): number {
    const { connection } = this.#client;
    const last = this.#replies.at(-1);
    if (last !== undefined) {
      last.pushes.push(bytes);
      this.#client.waitingPushBytes += bytes.length;
    } else if (!this.#isStopped) connection.write(bytes);
    return connection.bufferedBytes + this.#client.waitingPushBytes;
  }

  /** Fetches the next piece, if the connection can take it. */
  resume(): void {
    if (!this.isBusy || this.#isFetching) return;
    const [reply] = this.#replies;
    const mustWait = this.#awaitsDrain && this.#client.connection.bufferedBytes >= reply.list.aheadBytes;
    if (mustWait && (!this.#holdsInputBack() || this.#parts.clients.memory.isFull)) return;
    this.#isFetching = true;
    reply.list.next((bytes) => {
      if (this.#isStopped) return;
      if (bytes === null) this.#session.evict();
      else this.#write(reply, bytes);
    });
  }

  onDrain(): void {
    this.#awaitsDrain = false;
  }

  /** The connection is to be closed, which a slow client must not delay. */
  hurry(): void {
    if (this.isBusy) this.#deadline ??= this.#parts.clock.after(CLOSING_MS, () => this.#session.evict());
  }

  /** Frees the answers that are left, and all that come later. */
  stop(): void {
    this.#isStopped = true;
    this.#deadline?.cancel();
    for (const { list } of this.#replies.splice(0)) list.close();
  }

  #write({ list, following, pushes }: QueuedAnswer, bytes: Uint8Array): void {
    sometimes('an answer is sent in pieces');
    const { clock, clients } = this.#parts;
    const { connection, wait } = this.#client;
    clients.counts.bytesOut += bytes.length;
    this.#awaitsDrain = !connection.write(list.isDone ? joinInSlab([bytes, ...following, ...pushes]) : bytes);
    if (list.isDone) {
      for (const { length } of pushes) this.#client.waitingPushBytes -= length;
      this.#replies.shift()?.list.close();
    }
    this.activeAtMs = clock.monotonicMs();
    // The commands after this one have not waited for a leader yet.
    if (this.#parts.shards.first.replica.leader !== null) wait.onProgress(this.activeAtMs);
    if (this.activeAtMs >= this.#touchedAtMs + TOUCH_MS) {
      this.#touchedAtMs = this.activeAtMs;
      for (const waiting of this.#replies) waiting.list.touch();
    }
    this.#continueLater();
  }

  #continueLater(): void {
    this.#isFetching = false;
    this.#parts.clock.later(this.#proceed);
  }
}
