/** The reference model as `command_trial.ts` needs it: one log, its sessions, and the translation to the state machine's terms. */
import { ReplyReader } from '../../../../src/client/reply_reader.ts';
import type { Result } from '../../../../src/kv/requests/result.ts';
import { answer } from '../../../../src/protocol/answer.ts';
import { type Ask, DEFAULT_LIMITS } from '../../../../src/protocol/command.ts';
import { makeCommand } from '../../../../src/protocol/command_table.ts';
import { writeReply } from '../../../../src/protocol/reply_writer.ts';
import { COMMAND_TABLE } from '../../../../src/server/features/command_table.ts';
import { PEER_REVISION } from '../../../../src/server/peers/peer_protocol.ts';
import { Draft, type Records } from '../../model/database.ts';
import { execute } from '../../model/execute.ts';
import {
  bytesOf,
  describe,
  type Expected,
  matches,
  Refusal,
  type Reply,
  replyOf,
} from '../../model/reply.ts';
import { describeRequest, type Request, wireOf } from '../../model/request.ts';
import { stringsIn } from '../../world/oracle/commit_order.ts';

/** A session keeps the answers of this many writes. */
const WINDOW = 64;

export interface Session {
  readonly id: number;
  readonly writes: { readonly number: number; readonly request: Request; readonly answer: Expected }[];
}

export class CommandModel {
  records: Records = new Map();
  nowMs = 0;
  /** The index of the last entry. */
  revision = 0;

  readonly latest = (chosen: readonly string[] = []): Draft => {
    const nowMs = (): number => this.nowMs;
    return new Draft(this.records, { nowMs, expiredThroughMs: nowMs, revision: () => this.revision, chosen });
  };

  onEntry(timeMs: number): void {
    this.revision++;
    this.nowMs = Math.max(this.nowMs, timeMs);
  }

  /** Executes the request, and returns the right answer. */
  execute(request: Request, result: Result): Expected {
    const draft = this.latest(stringsIn(result));
    const right = execute(request, draft, 'one');
    this.records = draft.records();
    return right;
  }
}

/** The answer to a write that the session has executed before. */
export function answerAgain(
  { writes }: Session,
  { number, answer: first }: Session['writes'][number],
): Expected {
  return number > writes[writes.length - 1].number - WINDOW ? first : new Refusal('is too old');
}

/** Parses the request as a node does. Null if a node answers it by itself. */
export function askOf(request: Request): Ask | null {
  const [verb, ...args] = wireOf(request)[0].map(bytesOf);
  const bucket = `db${request.database}`;
  const context = {
    ...DEFAULT_LIMITS,
    commands: COMMAND_TABLE,
    bucket,
    used: [],
    commonRevision: () => PEER_REVISION,
  };
  const command = makeCommand(verb, args, context);
  return command.verb === 'ask' ? command : null;
}

export function replyTo(result: Result): Reply {
  const reader = new ReplyReader();
  reader.push(writeReply(answer('resp', 'plain', result, () => 0n)));
  const reply = reader.next();
  if (reply === null) throw new Error('a reply is cut short');
  return replyOf(reply);
}

/** @throws Error unless the result is the right one. */
export function compare(request: Request, result: Result | 'due', right: Expected): void {
  const reply = result === 'due' ? result : replyTo(result);
  if (!matches(right, reply))
    throw new Error(`${describeRequest(request)} returned ${describe(reply)}, and not ${describe(right)}`);
}
