/**
 * The batch of commands that a connection is collecting or executing, and the rules for which commands may share a
 * batch (see `RequestBatch`). Local commands join any batch, to keep their place among the replies.
 */

import { size } from '../../../base/sizes.ts';
import { answersValues, isLongRead, isWrite } from '../../../kv/operations/operation.ts';
import {
  bytesOfFields,
  isEvaluated,
  type ReadTerms,
  type Request,
  sameTerms,
} from '../../../kv/requests/request.ts';
import type { Dialect } from '../../../protocol/answer.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import type { Reply } from '../../../protocol/reply.ts';
import type { ReplyStyle } from '../../../protocol/styled_reply.ts';
import {
  bytesOfCommand,
  bytesOfRequest,
  type CommandClass,
  reportsRevision,
} from '../../connection/command_class.ts';
import type { CommandCounts } from '../../connection/command_statistics.ts';

const MIB = 1024 * 1024;
const BATCH_COMMANDS = size('run-commands', 1024, 3);
/** The most bytes of commands in one batch. A single command may be larger. */
const BATCH_BYTES = size('run-bytes', MIB, 64);
/** The most long reads in one batch. They execute one by one, and no reply is sent until the last has ended. */
const BATCH_LONG_READS = size('run-long-reads', 16, 2);
/** Limit on the estimated total size of the values that the writes of one batch return. */
const WRITE_ANSWER_BYTES = 16 * MIB;
/** The lowest size assumed for a value that a write returns, since long values may follow short ones. */
const ANSWER_BYTES_MIN = WRITE_ANSWER_BYTES / 128;
/** The memory that one command of the batch takes, not counting its keys and values. */
export const SLOT_BYTES = 400;

/** One command of the batch. It has a request for the group, or its reply already; a running task or a PUBLISH has neither. */
export interface Slot extends ReplyStyle {
  readonly command: ClientCommand;
  readonly dialect: Dialect;
  readonly counts: CommandCounts;
  readonly request: Request | null;
  readonly reply: Reply | null;
}

export class PendingBatch {
  /** In the order of the replies. */
  slots: Slot[] = [];
  /** The requests to send to the group, in order. Commands that are answered locally have none. */
  requests: Request[] = [];
  /** It has a PUBLISH, an EXEC or a script. */
  mayPublish = false;
  /** A prefix is answered, and the client's pipeline holds the other requests. */
  isBegun = false;
  #isAlone = false;
  #hasWrites = false;
  #hasReads = false;
  /** The consistency of the reads. */
  #terms: ReadTerms | undefined;
  #bytes = 0;
  /** The request that `accepts` saw last, and its size, which `add` need not count again. */
  #offered: Request | null = null;
  #offeredBytes = 0;
  #longReads = 0;
  /** Number of writes that return values. */
  #valueWrites = 0;
  /** The estimated reply size of a write that returns a value, based on recent batches. */
  #answerBytes = 4 * MIB;

  get heldBytes(): number {
    return this.#bytes + SLOT_BYTES * this.slots.length;
  }

  /** Its size if it writes, otherwise 0. */
  get writtenBytes(): number {
    return this.#hasWrites ? this.#bytes : 0;
  }

  get hasMaxCommands(): boolean {
    return this.slots.length >= BATCH_COMMANDS.value;
  }

  get isFull(): boolean {
    return this.#isAlone || this.hasMaxCommands || this.#bytes >= BATCH_BYTES.value;
  }

  /** Whether a request may join a batch that already has one. @param terms The consistency of a read. */
  accepts(request: Request, kind: CommandClass, terms: ReadTerms | undefined): boolean {
    if (kind === 'alone') return false;
    this.#offered = request;
    this.#offeredBytes = bytesOfRequest(request);
    if (this.#bytes + this.#offeredBytes > BATCH_BYTES.value) return false;
    // A batch reports a single revision, and a read after a long read may see a later one. So a long read ends it.
    if (this.#longReads >= (reportsRevision(this.#terms) ? 1 : BATCH_LONG_READS.value)) return false;
    if (kind === 'read') {
      if (this.#hasReads && !sameTerms(terms, this.#terms)) return false;
      return !this.#hasWrites || (terms?.consistency !== 'stale' && !isLongRead(request));
    }
    if (this.#longReads > 0 || this.#terms?.consistency === 'stale') return false;
    return !returnsValuesLate(request) || (this.#valueWrites + 1) * this.#answerBytes <= WRITE_ANSWER_BYTES;
  }

  add(slot: Slot, kind: CommandClass, terms: ReadTerms | undefined): void {
    const { request, reply } = slot;
    this.slots.push(slot);
    this.#isAlone ||= kind === 'alone';
    if (request === null) {
      this.#isAlone ||= 'wasCostly' in slot.command;
      this.mayPublish ||= kind === 'publish';
      this.#bytes += kind === 'publish' ? bytesOfCommand(slot.command) : bytesOfFields(reply);
      return;
    }
    this.mayPublish ||= slot.command.verb === 'exec' || request.type === 'script';
    if (kind === 'alone') this.#hasWrites ||= isWrite(request);
    else if (kind === 'write') {
      this.#hasWrites = true;
      if (returnsValuesLate(request)) this.#valueWrites++;
    } else if (kind === 'read') {
      this.#hasReads = true;
      this.#terms = terms;
      if (request.type !== 'get' && isLongRead(request)) this.#longReads++;
    }
    this.#bytes += request === this.#offered ? this.#offeredBytes : bytesOfRequest(request);
    this.requests.push(request);
  }

  /** Removes the answered prefix. The rest of the batch stays. */
  removeAnswered(slots: number, requests: number, longestReplyBytes: number): void {
    if (this.#valueWrites > 0)
      this.#answerBytes = Math.max(ANSWER_BYTES_MIN, longestReplyBytes, Math.floor(this.#answerBytes * 0.75));
    this.slots = slots === this.slots.length ? [] : this.slots.slice(slots);
    this.requests = this.slots.length === 0 ? [] : this.requests.slice(requests);
    this.isBegun = this.slots.length > 0;
    if (this.isBegun) return;
    this.#offered = null;
    this.mayPublish = false;
    this.#isAlone = false;
    this.#hasWrites = false;
    this.#hasReads = false;
    this.#terms = undefined;
    this.#bytes = 0;
    this.#valueWrites = 0;
    this.#longReads = 0;
  }
}

/** Whether the write may return values whose size is known only after later writes are logged. A script's is known at once. */
function returnsValuesLate(write: Request): boolean {
  return !isEvaluated(write) && answersValues(write);
}
