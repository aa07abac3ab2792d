/** One request of a driver on its way through the node. A stream makes a call for each of its reads. */
import type { Rights } from '../../../access/rights.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { ClientCommand, FoundCommand } from '../../../protocol/command.ts';
import type { Reply } from '../../../protocol/reply.ts';
import type { ErrorInit, ResponseInit } from '../../../wire/encoders.ts';
import type { Once } from '../../../wire/envelopedb_pb.ts';

export type Body = NonNullable<ResponseInit['body']>;

/** What a request means in terms of the command table. */
export interface Meaning {
  readonly command: ClientCommand;
  /** The table entries whose rights it needs. The first names it in statistics. */
  readonly used: readonly FoundCommand[];
  /** Makes the response from a result that is no error. Null for a generic command, which is answered as in RESP3. */
  readonly respond: ((result: Result) => Body) | null;
  /** Runs in place of the command's request, once the user's rights allow the command. */
  readonly substitute?: Request | undefined;
  /** Runs in place of the handler of a command that is a task. */
  readonly task?: (args: readonly Uint8Array[], done: (reply: Reply) => void) => void;
}

export interface CallTerms {
  readonly id: number;
  readonly once: Once | undefined;
  readonly arrivedAtMs: number;
  readonly deadlineMs: number;
  readonly bytes: number;
}

export type CallDone = (call: Call, body: Body) => void;

export class Call {
  readonly id: number;
  readonly once: Once | undefined;
  readonly arrivedAtMs: number;
  /** The call must not start from this time on. Cancelling moves it into the past. */
  deadlineMs: number;
  /** The size of its frame. */
  readonly bytes: number;
  readonly meaning: Meaning;
  readonly done: CallDone;
  /** The request for the cluster, and the rights that allowed it. Null until it is admitted. */
  request: Request | null = null;
  rights: Rights | null = null;

  constructor(terms: CallTerms, meaning: Meaning, done: CallDone) {
    this.id = terms.id;
    this.once = terms.once;
    this.arrivedAtMs = terms.arrivedAtMs;
    this.deadlineMs = terms.deadlineMs;
    this.bytes = terms.bytes;
    this.meaning = meaning;
    this.done = done;
  }

  get isCancelled(): boolean {
    return this.deadlineMs === Number.NEGATIVE_INFINITY;
  }

  cancel(): void {
    this.deadlineMs = Number.NEGATIVE_INFINITY;
  }
}

export type Failure = Extract<Reply, { type: 'error' }>;

export function errorBody(value: ErrorInit): Body {
  return { case: 'error', value };
}
