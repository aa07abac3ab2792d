/**
 * BACKUP CUT: this node sends MARK and CONFIRM to the leaders on behalf of a tool (`backup/cluster/cut_taker.ts`). Commits are then
 * put off for a round trip within the cluster, however far away the tool is.
 *
 * A question may arrive twice, so CONFIRM carries the marks that it is about.
 */

import { decodeList, decodeNumber } from '../../../kv/requests/field_codecs.ts';
import { integerIn } from '../../../protocol/arguments.ts';
import { errorReply, failureReply, type Reply } from '../../../protocol/reply.ts';
import type { NodeId } from '../../../raft/message.ts';
import {
  COMMIT_DELAY_MS_MAX,
  type Confirmed,
  type MarkedEntry,
} from '../../../wire/backup/history_transfer.ts';
import type { NodeOptions } from '../../options/node_options.ts';
import type { Bus, Query } from '../../peers/bus.ts';
import { messageTypes } from '../../peers/node_messages.ts';
import type { HistorySource } from './history_source.ts';
import { transferReply } from './transfer_reply.ts';

/** For each of the two steps. The tool waits for longer than both. */
const ANSWER_MS = 1000;

const MessageType = messageTypes({ Mark: 46, Marked: 47, Confirm: 48, Confirmed: 49 });
const MARK: Query<MarkedEntry[]> = {
  question: MessageType.Mark,
  answer: MessageType.Marked,
  decode: decodeMarks,
};
const CONFIRM: Query<Confirmed> = {
  question: MessageType.Confirm,
  answer: MessageType.Confirmed,
  decode(fields) {
    const [holds, isOvertaken, mark] = [0, 1, 2].map((at) => decodeNumber(fields[at]));
    return { holds: holds === 1, isOvertaken: isOvertaken === 1, mark };
  },
};

export class NearCut {
  readonly #options: NodeOptions;
  readonly #bus: Bus;
  readonly #source: HistorySource;

  constructor(options: NodeOptions, bus: Bus, source: HistorySource) {
    this.#options = options;
    this.#bus = bus;
    this.#source = source;
    bus.answer(MARK, ([delayMs], reply) =>
      reply(encodeMarks(source.markLed(Math.min(decodeNumber(delayMs), COMMIT_DELAY_MS_MAX)))),
    );
    bus.answer(CONFIRM, (marks, reply) =>
      source.check(decodeMarks(marks), ({ holds, isOvertaken, mark }) =>
        reply([Number(holds), Number(isOvertaken), mark]),
      ),
    );
  }

  /** @param args The delay as in MARK, and then the nodes that lead. */
  take([delay, ...words]: readonly Uint8Array[], done: (reply: Reply) => void): void {
    const delayMs = integerIn(delay, 0, COMMIT_DELAY_MS_MAX);
    const nodes = words.map((word) => integerIn(word, 1, Number.MAX_SAFE_INTEGER) ?? 0);
    if (delayMs === null || nodes.includes(0))
      done(
        errorReply(`a cut takes a delay of 0 to ${COMMIT_DELAY_MS_MAX} milliseconds, and the ids of nodes`),
      );
    else {
      const { id } = this.#options;
      const to = this.#bus.peers.filter((peer) => nodes.includes(peer));
      const own = this.#source.markLed(delayMs);
      this.#bus.ask(MARK, {
        to,
        fields: [delayMs],
        waitMs: ANSWER_MS,
        done: (marks) => this.#confirm(new Map(marks).set(id, own), done),
      });
    }
  }

  /** The tool checks that the marks are of all groups. */
  #confirm(marks: ReadonlyMap<NodeId, readonly MarkedEntry[]>, done: (reply: Reply) => void): void {
    const answers: Confirmed[] = [];
    let left = marks.size;
    const take = (answer: Confirmed | undefined): void => {
      if (answer !== undefined) answers.push(answer);
      if (--left > 0) return;
      if (answers.length < marks.size) done(failureReply('unavailable', 'a leader does not answer'));
      else done(transferReply(this.#options, { entries: [...marks.values()].flat(), answers }));
    };
    for (const [node, own] of marks) {
      if (node === this.#options.id) this.#source.check(own, take);
      else {
        const question = { to: [node], fields: encodeMarks(own), waitMs: ANSWER_MS };
        this.#bus.ask(CONFIRM, { ...question, done: (found) => take(found.get(node)) });
      }
    }
  }
}

function encodeMarks(marks: readonly MarkedEntry[]): unknown[] {
  return marks.map(({ group, end, index, term }) => [group, end, index, term]);
}

function decodeMarks(fields: readonly unknown[]): MarkedEntry[] {
  return fields.map((raw) => {
    const [group, end, index, term] = [0, 1, 2, 3].map((at) => decodeNumber(decodeList(raw)[at]));
    return { group, end, index, term };
  });
}
