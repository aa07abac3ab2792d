/**
 * The exports that were opened at this node. Each is a long answer of every shard (`kinds/keyspace/export_keys.ts`), and ends when
 * one of those does. Other nodes pass their clients' commands on to this one, since a proxy may change its node at any time.
 *
 *     [Read, question, id, owner, shard, number]    [Piece, question, bytes or null]    [Close, id, owner]
 */

import { size } from '../../../base/sizes.ts';
import { concatBytes } from '../../../codec/bytes.ts';
import type { Timer } from '../../../io/clock.ts';
import { bytesOf } from '../../../kv/requests/division.ts';
import { bytesOrNull, decodeNumber, decodeText } from '../../../kv/requests/field_codecs.ts';
import type { PieceSource } from '../../../kv/requests/result.ts';
import type { NodeId } from '../../../raft/message.ts';
import { ANSWER_LAPSE_MS } from '../../../replica/open_answers.ts';
import type { PieceExchange } from '../../cluster/piece_exchange.ts';
import type { NodeOptions } from '../../options/node_options.ts';
import type { Bus, Query } from '../../peers/bus.ts';
import { messageTypes } from '../../peers/node_messages.ts';

const MessageType = messageTypes({ ExportRead: 55, ExportPiece: 56, ExportClose: 57 });

const READ: Query<Uint8Array | null> = {
  question: MessageType.ExportRead,
  answer: MessageType.ExportPiece,
  decode: ([bytes]) => bytesOrNull.decode(bytes),
};

const PIECE_BYTES_MAX = size('export-piece-bytes', 512 * 1024, 256);
/** The tool holds a piece of each shard, so pieces get shorter with more shards than this. */
const FULL_PIECES = 16;
const REVIEW_MS = 10_000;
/** Longer than the export's node waits for a piece. */
const WAIT_MS = 20_000;

export interface Asked {
  readonly id: number;
  readonly owner: string;
  readonly shard: number;
  readonly number: number;
}

/** Gets null if the export cannot go on. */
type OnBytes = (bytes: Uint8Array | null) => void;

interface Part {
  readonly source: PieceSource;
  /** The latest piece that was asked for. */
  number: number;
  /** The requests that wait for that piece. There can be several, since a client asks again after a lost connection. */
  readonly waiting: OnBytes[];
}

interface Export {
  readonly owner: string;
  readonly parts: readonly Part[];
  askedAtMs: number;
}

export class OpenExports {
  readonly #options: NodeOptions;
  readonly #bus: Bus;
  readonly #pieces: PieceExchange;
  readonly #open = new Map<number, Export>();
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: NodeOptions, bus: Bus, pieces: PieceExchange) {
    this.#options = options;
    this.#bus = bus;
    this.#pieces = pieces;
    bus.answer(READ, ([id, owner, shard, number], reply) =>
      this.#read(
        {
          id: decodeNumber(id),
          owner: decodeText(owner),
          shard: decodeNumber(shard),
          number: decodeNumber(number),
        },
        (bytes) => reply([bytes]),
      ),
    );
    bus.on(MessageType.ExportClose, (_from, [, id, owner]) =>
      this.close(options.id, decodeNumber(id), decodeText(owner)),
    );
  }

  /** Takes over the answers, and returns the export's id. */
  add(owner: string, sources: readonly PieceSource[]): number {
    const { clock, random } = this.#options;
    // Random, so that a restarted node does not continue one export with another.
    const id = random.below(2 ** 21) * 2 ** 32 + random.below(2 ** 32);
    const parts = sources.map((source) => ({ source, number: 0, waiting: [] }));
    this.#open.set(id, { owner, parts, askedAtMs: clock.monotonicMs() });
    if (this.#isStopped) this.#end(id);
    else this.#timer ??= clock.after(REVIEW_MS, this.#review);
    return id;
  }

  /** Calls `done` once, possibly before returning. */
  read(node: NodeId, asked: Asked, done: OnBytes): void {
    const { id, owner, shard, number } = asked;
    if (node === this.#options.id) this.#read(asked, done);
    else
      this.#bus.ask(READ, {
        to: this.#bus.isUp(node) ? [node] : [],
        fields: [id, owner, shard, number],
        waitMs: WAIT_MS,
        done: (answers) => done(answers.get(node) ?? null),
      });
  }

  close(node: NodeId, id: number, owner: string): void {
    if (node !== this.#options.id) this.#bus.send(node, [MessageType.ExportClose, id, owner]);
    else if (this.#open.get(id)?.owner === owner) this.#end(id);
  }

  stop(): void {
    this.#isStopped = true;
    for (const id of this.#open.keys()) this.#end(id);
  }

  #read({ id, owner, shard, number }: Asked, done: OnBytes): void {
    const open = this.#open.get(id);
    const part = open?.owner === owner ? open.parts.at(shard) : undefined;
    const isNext = part?.waiting.length === 0 && number === part.number + 1;
    if (open === undefined || part === undefined || !(isNext || (number > 0 && number === part.number))) {
      done(null);
      return;
    }
    open.askedAtMs = this.#options.clock.monotonicMs();
    part.number = number;
    if (part.waiting.push(done) > 1) return;
    const bytes = Math.ceil(PIECE_BYTES_MAX.value * Math.min(1, FULL_PIECES / open.parts.length));
    this.#pieces.fetch(part.source, number, bytes, 'while-linked', (piece) => {
      if (piece === null) return this.#end(id);
      const joined = concatBytes(piece.items.flatMap((item) => bytesOf(item) ?? []));
      for (const waiter of part.waiting.splice(0)) waiter(joined);
    });
  }

  #end(id: number): void {
    const parts = this.#open.get(id)?.parts ?? [];
    this.#open.delete(id);
    if (this.#open.size === 0) {
      this.#timer?.cancel();
      this.#timer = null;
    }
    for (const { source, waiting } of parts) {
      this.#pieces.close(source);
      for (const waiter of waiting.splice(0)) waiter(null);
    }
  }

  /** A shard may have no turn for long, while another sends a large key. */
  readonly #review = (): void => {
    const { clock } = this.#options;
    this.#timer = clock.after(REVIEW_MS, this.#review);
    for (const [id, { parts, askedAtMs }] of this.#open) {
      if (clock.monotonicMs() - askedAtMs > ANSWER_LAPSE_MS) this.#end(id);
      else for (const { source } of parts) this.#pieces.touch(source);
    }
  };
}
