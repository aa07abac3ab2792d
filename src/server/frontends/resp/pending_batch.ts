/**
 * The call of a RESP connection: the commands that it is collecting or executing. This has the rules for which commands may share
 * it (see `RequestBatch`). Local commands join any, to keep their place among the replies.
 */

import { size } from '../../../base/sizes.ts';
import { witness } from '../../../base/witness.ts';
import { answersValues, isLongRead, isWrite } from '../../../kv/operations/operation.ts';
import { inPiecesIfLong } from '../../../kv/reads/long_answer.ts';
import {
  bytesOfFields,
  isEvaluated,
  type ReadLevel,
  type Request,
  sameReadLevel,
} from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { ClientCommand, TaskCommand } from '../../../protocol/command.ts';
import type { Reply } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Done, Requester } from '../../cluster/routing/router_job.ts';
import {
  bytesOfCommand,
  bytesOfRequest,
  type CommandClass,
  isBlocking,
  reportsRevision,
} from '../../connection/command_class.ts';
import { Call, NONE, SLOT_BYTES } from '../calls/call.ts';
import { type Conversation, isRequest } from '../conversation/conversation.ts';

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

/** The connection. */
export interface BatchOwner {
  readonly isTaking: boolean;
  runTask(start: (done: (reply: Reply) => void) => void, done: (reply: Reply) => void): void;
  answer(results: readonly Result[]): void;
}

export class PendingBatch extends Call {
  readonly retrier = null;
  readonly requester: Requester;
  readonly #owner: BatchOwner;
  /** A prefix is answered, and the client's pipeline holds the other requests. */
  #isBegun = false;
  #isAlone = false;
  #hasWrites = false;
  #hasReads = false;
  /** The consistency of the reads. */
  #readLevel: ReadLevel | undefined;
  #bytes = 0;
  /** The request that `accepts` saw last, and its size, which `add` need not count again. */
  #offered: Request | null = null;
  #offeredBytes = 0;
  #longReads = 0;
  /** Number of writes that return values. */
  #valueWrites = 0;
  /** The estimated reply size of a write that returns a value, based on recent batches. */
  #answerBytes = 4 * MIB;

  constructor(conversation: Conversation, owner: BatchOwner) {
    super(conversation);
    this.requester = conversation.client.wait;
    this.#owner = owner;
  }

  get heldBytes(): number {
    return this.#bytes + SLOT_BYTES * this.slots.length;
  }

  get hasMaxCommands(): boolean {
    return this.slots.length >= BATCH_COMMANDS.value;
  }

  get isFull(): boolean {
    return this.#isAlone || this.hasMaxCommands || this.#bytes >= BATCH_BYTES.value;
  }

  /** A client that has only ended its input still waits for a change. */
  override get endsFeed(): boolean {
    return !this.#owner.isTaking;
  }

  route(done: Done): void {
    if (this.#isBegun) this.client.resume();
    else this.client.route(this.requests, done, this.requester, this.#hasWrites ? this.#bytes : 0);
  }

  override runTask(command: TaskCommand, client: ClientState, done: (reply: Reply) => void): void {
    this.#owner.runTask((end) => super.runTask(command, client, end), done);
  }

  answer(results: readonly Result[]): void {
    this.#owner.answer(results);
  }

  accepts(command: ClientCommand, kind: CommandClass): boolean {
    if (kind === 'local' || kind === 'publish' || this.slots.length === 0) return true;
    // Earlier replies must wait neither with a blocking command, nor for a leader after a PUBLISH.
    if (this.requests.length === 0) return !this.mayPublish && !isBlocking(command);
    const request = kind === 'alone' ? null : this.conversation.preview(command);
    if (request === null) return false;
    const readLevel = this.#readLevelOf(command);
    this.#offered = request;
    this.#offeredBytes = bytesOfRequest(request);
    if (this.#bytes + this.#offeredBytes > BATCH_BYTES.value) return false;
    // A batch reports a single revision, and a read after a long read may see a later one. So a long read ends it.
    if (this.#longReads >= (reportsRevision(this.#readLevel) ? 1 : BATCH_LONG_READS.value)) return false;
    if (kind === 'read') {
      if (this.#hasReads && !sameReadLevel(readLevel, this.#readLevel)) return false;
      return !this.#hasWrites || (readLevel?.consistency !== 'stale' && !isLongRead(request));
    }
    if (this.#longReads > 0 || this.#readLevel?.consistency === 'stale') return false;
    return !returnsValuesLate(request) || (this.#valueWrites + 1) * this.#answerBytes <= WRITE_ANSWER_BYTES;
  }

  /** Interprets the command that was parsed last, and adds it. */
  take(command: ClientCommand, kind: CommandClass): void {
    const { client, conversation } = this;
    const taken = conversation.take(command);
    const { request, reply } = this.add(command, isRequest(taken) ? inPiecesIfLong(taken) : taken);
    witness?.onCommand(client, request);
    client.tracker?.onCommand(command, request, conversation.isQueueing);
    this.#isAlone ||= kind === 'alone';
    if (request === null) {
      this.#isAlone ||= 'wasCostly' in command;
      this.#bytes += kind === 'publish' ? bytesOfCommand(command) : bytesOfFields(reply);
      return;
    }
    if (kind === 'alone') this.#hasWrites ||= isWrite(request);
    else if (kind === 'write') {
      this.#hasWrites = true;
      if (returnsValuesLate(request)) this.#valueWrites++;
    } else if (kind === 'read') {
      this.#hasReads = true;
      this.#readLevel = this.#readLevelOf(command);
      if (request.type !== 'get' && isLongRead(request)) this.#longReads++;
    }
    this.#bytes += request === this.#offered ? this.#offeredBytes : bytesOfRequest(request);
  }

  /** Removes the answered prefix. The rest of the batch stays. */
  removeAnswered(slots: number, requests: number, longestReplyBytes: number): void {
    if (this.#valueWrites > 0)
      this.#answerBytes = Math.max(ANSWER_BYTES_MIN, longestReplyBytes, Math.floor(this.#answerBytes * 0.75));
    this.slots = slots === this.slots.length ? NONE : this.slots.slice(slots);
    this.requests = this.slots.length === 0 ? NONE : this.requests.slice(requests);
    this.#isBegun = this.slots.length > 0;
    if (this.#isBegun) return;
    this.#offered = null;
    this.taskAt = -1;
    this.waitMs = 0;
    this.mayPublish = false;
    this.hasUsers = false;
    this.fetchedFor = null;
    this.#isAlone = false;
    this.#hasWrites = false;
    this.#hasReads = false;
    this.#readLevel = undefined;
    this.#bytes = 0;
    this.#valueWrites = 0;
    this.#longReads = 0;
  }

  /** The consistency of a read. */
  #readLevelOf(command: ClientCommand): ReadLevel | undefined {
    return command.verb === 'ask' && 'readLevel' in command.request
      ? command.request.readLevel
      : this.client.readLevel;
  }
}

/** Whether the write may return values whose size is known only after later writes are logged. A script's is known at once. */
function returnsValuesLate(write: Request): boolean {
  return !isEvaluated(write) && answersValues(write);
}
