/**
 * The long answers (`kv/reads/long_answer.ts`) that a node's replicas hold for clients of any node. Each keeps a state of its store pinned,
 * so it ends when nobody has asked for it for a long time, when its replica stops, or when the pinned memtables take too much memory.
 */

import { toError } from '../base/errors.ts';
import type { Clock, Timer } from '../io/clock.ts';
import type { Random } from '../io/random.ts';
import { TurnShare } from '../io/turn_share.ts';
import type { LongAnswer, Piece } from '../kv/reads/long_answer.ts';
import { defectResult } from '../kv/requests/defect.ts';
import type { PieceSource, Result } from '../kv/requests/result.ts';
import type { NodeId } from '../raft/message.ts';

export const OPEN_ANSWERS_MAX = 16_384;
export const ANSWER_LAPSE_MS = 300_000;
const REVIEW_MS = 1000;
/** A write's answer counts as being read for this long after a request for a piece. */
const ACTIVE_MS = 10_000;

export interface OpenAnswersOptions {
  readonly id: NodeId;
  readonly clock: Clock;
  readonly random: Random;
  /** The most bytes of memtables that all answers may pin together. */
  readonly pinnedBytesMax: number;
  readonly onFailure: (error: Error) => void;
}

/** The replica whose state an answer reads. */
export interface AnswerOwner {
  /** The error for reads while its state must not be read; otherwise null. */
  readonly refusal: () => Result | null;
}

/** Gets null if the answer has ended early. */
export type OnPiece = (piece: Piece | null) => void;

/** A long answer, or a state that is pinned for a search of all shards. */
type Answer = Pick<LongAnswer, 'nextPiece' | 'close'> & {
  readonly reading: Pick<LongAnswer['reading'], 'view'>;
};

interface Open {
  readonly answer: Answer;
  readonly owner: AnswerOwner;
  readonly of: 'read' | 'write';
  askedAtMs: number;
  /** The number of the latest piece that was asked for, from 1 on. */
  number: number;
  /** That piece, kept in case it is lost between nodes. Null while it is being read. */
  piece: Piece | null;
}

export class OpenAnswers {
  readonly #options: OpenAnswersOptions;
  readonly #open = new Map<number, Open>();
  readonly #share: TurnShare;
  #timer: Timer | null = null;

  constructor(options: OpenAnswersOptions) {
    this.#options = options;
    this.#share = new TurnShare(options.clock);
  }

  get size(): number {
    return this.#open.size;
  }

  /** Takes over the answer, or returns null if too many are open. */
  add(answer: Answer, owner: AnswerOwner, of: Open['of'] = 'read'): PieceSource | null {
    if (this.#open.size >= OPEN_ANSWERS_MAX) return null;
    const { id: node, clock, random } = this.#options;
    // Random, so that a restarted node does not continue one client's answer with another's.
    const id = random.below(2 ** 21) * 2 ** 32 + random.below(2 ** 32);
    this.#open.set(id, { answer, owner, of, askedAtMs: clock.monotonicMs(), number: 0, piece: null });
    this.#timer ??= clock.after(REVIEW_MS, this.#review);
    return { node, id };
  }

  /** Reads the next piece, or repeats the latest. A repeated request for one that is still being read is dropped. */
  read(id: number, number: number, bytes: number, done: OnPiece): void {
    const open = this.#open.get(id);
    this.touch(id);
    if (open === undefined) done(null);
    else if (number === open.number && open.piece !== null) done(open.piece);
    else if (number === open.number + 1) {
      open.number = number;
      open.piece = null;
      this.#work(id, open.answer.nextPiece(bytes), done);
    }
  }

  touch(id: number): void {
    const open = this.#open.get(id);
    if (open !== undefined) open.askedAtMs = this.#options.clock.monotonicMs();
  }

  close(id: number): void {
    this.#open.get(id)?.answer.close();
    this.#open.delete(id);
    if (this.#open.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  closeAllOf(owner: AnswerOwner): void {
    for (const [id, open] of this.#open) if (open.owner === owner) this.close(id);
  }

  #work(id: number, slice: () => Piece | Result | null, done: OnPiece): void {
    const { clock, onFailure } = this.#options;
    const step = (): void => {
      const open = this.#open.get(id);
      const piece = open === undefined ? undefined : (open.owner.refusal() ?? sliceOrFail(slice));
      if (piece === null) this.#work(id, slice, done);
      else if (open !== undefined && piece?.type === 'piece') {
        open.piece = piece;
        done(piece);
      } else {
        this.close(id);
        done(null);
      }
    };
    clock.later(() =>
      this.#share.run(() => {
        try {
          step();
        } catch (error) {
          onFailure(toError(error));
        }
      }),
    );
  }

  /**
   * Keeps the answers that were asked for most recently. Nobody can ask again for the value that a write has replaced, so those come
   * first. One of them may exceed the limit while it is read: its memtables have all been in memory together before.
   */
  readonly #review = (): void => {
    const { clock, pinnedBytesMax } = this.#options;
    this.#timer = clock.after(REVIEW_MS, this.#review);
    const nowMs = clock.monotonicMs();
    const isUrgent = ({ of, askedAtMs }: Open): boolean => of === 'write' && nowMs - askedAtMs <= ACTIVE_MS;
    const counted = new Set<object>();
    let bytes = 0;
    for (const [id, open] of [...this.#open].sort(
      ([, a], [, b]) => Number(isUrgent(b)) - Number(isUrgent(a)) || b.askedAtMs - a.askedAtMs,
    )) {
      const added = (open.answer.reading.view.memtables ?? []).filter((memtable) => !counted.has(memtable));
      const total = added.reduce((sum, { usedBytes }) => sum + usedBytes, bytes);
      const fits = total <= pinnedBytesMax || total === bytes || (isUrgent(open) && bytes === 0);
      if (!fits || nowMs - open.askedAtMs > ANSWER_LAPSE_MS) this.close(id);
      else {
        for (const memtable of added) counted.add(memtable);
        bytes = total;
      }
    }
  };
}

function sliceOrFail(slice: () => Piece | Result | null): Piece | Result | null {
  try {
    return slice();
  } catch (error) {
    return defectResult(error, 'read');
  }
}
