/**
 * The record of a run, as plain JSON. The report and the transcript both read it, and neither depends on the simulator.
 *
 * Times are whole virtual microseconds since the start. Lanes are identified by their position in `lanes`. Each list is
 * sorted by start time.
 */

export const RECORD_FORMAT = 1;

export interface RunRecord {
  readonly format: typeof RECORD_FORMAT;
  readonly header: Header;
  readonly lanes: readonly Lane[];
  readonly messages: readonly MessageRecord[];
  readonly spans: readonly SpanRecord[];
  readonly marks: readonly MarkRecord[];
  readonly operations: readonly OperationRecord[];
}

export interface Header {
  readonly seed: string;
  /** The git commit of the sources, or null outside a checkout. */
  readonly commit: string | null;
  /** The one command that plays the run again. */
  readonly replay: string;
  /** The name of the check that failed; null when every check held. */
  readonly check: string | null;
  /** The message of the failed check. */
  readonly message: string | null;
  /** Only for a lab's failed run. Its last line says what was wrong. */
  readonly story?: readonly StoryLine[];
  /** The lane of the node that gave the wrong answer, or that the message names first. */
  readonly suspect?: number;
  /** The fingerprint of the run. */
  readonly hash: string;
  readonly endUs: number;
  /** Counts, by name, in the order to be shown. */
  readonly figures: Readonly<Record<string, number>>;
  /** Those of the world, or of a user's lab. */
  readonly options: object;
}

export interface StoryLine {
  /** Null for a remark, which has no number. */
  readonly atUs: number | null;
  readonly kind: 'remark' | 'operation' | 'command' | 'output' | 'fault' | 'failure';
  readonly text: string;
}

/** The `world` lane shows partitions and the phases of the run. */
export type LaneKind = 'world' | 'node' | 'client';

export interface Lane {
  readonly kind: LaneKind;
  /** The id of the node or client, or 0 for the world. */
  readonly number: number;
  readonly name: string;
}

/**
 * `vote`, `append` and `heartbeat` are Raft messages and their replies. `forward` is a command forwarded to the leader, or
 * its result. `client` is client traffic. `control` keeps connections alive. `damaged` could not be decoded after a bit
 * flip.
 */
export type MessageKind = 'vote' | 'append' | 'heartbeat' | 'forward' | 'client' | 'control' | 'damaged';

/** `unheard` arrived at a machine that had forgotten the connection. `flight` was still in flight when the run ended. */
export type Fate = 'arrived' | 'unheard' | 'lost' | 'flight';

export interface MessageRecord {
  readonly from: number;
  readonly to: number;
  readonly sentUs: number;
  /** When the message arrived or was lost. */
  readonly endUs: number;
  readonly fate: Fate;
  readonly kind: MessageKind;
  readonly isReply: boolean;
  /** The term of a Raft message, otherwise 0. */
  readonly term: number;
  /** The message's type, in a word or two. */
  readonly name: string;
  /** A summary of its content. */
  readonly text: string;
  /** The commands or answers that a client's message completes. Missing if its protocol is not known. */
  readonly parts?: readonly string[];
  /** Number of the connection that carried it. */
  readonly connection: number;
}

export type SpanKind =
  /** A node's role in `term`. */
  | 'follower'
  | 'candidate'
  | 'leader'
  /** A process that is not running, still recovering, or paused. */
  | 'down'
  | 'starting'
  | 'paused'
  /** Faults with a duration. */
  | 'partition'
  | 'slow-network'
  | 'slow-cpu'
  | 'slow-disk'
  | 'drift'
  | 'frozen'
  /** A sync in progress. */
  | 'sync'
  /** A phase of the run, such as the time in which faults are injected. */
  | 'phase';

export interface SpanRecord {
  readonly lane: number;
  readonly kind: SpanKind;
  readonly fromUs: number;
  readonly toUs: number;
  /** The term of a role, otherwise 0. */
  readonly term: number;
  readonly text: string;
}

export type MarkKind =
  | 'elected'
  | 'voted'
  | 'commit'
  | 'crash'
  | 'start'
  /** A fault was injected or healed. */
  | 'fault'
  | 'connection'
  | 'disk'
  | 'log'
  /** A line that a lab's process has printed. */
  | 'output'
  /** A check failed here. */
  | 'failure';

export interface MarkRecord {
  readonly lane: number;
  readonly kind: MarkKind;
  readonly atUs: number;
  readonly text: string;
}

/** `unknown`: it may have taken effect, then or later; `refused`: it certainly has not. */
export type Outcome = 'ok' | 'unknown' | 'refused';

export interface OperationRecord {
  /** The client's lane. */
  readonly lane: number;
  /** The lane of the receiving node, or null if the request was never sent. */
  readonly node: number | null;
  readonly key: string;
  readonly isWrite: boolean;
  /** The request. */
  readonly text: string;
  /** The reply, or null if there was none worth showing. */
  readonly answer: string | null;
  readonly invokedUs: number;
  /** When the answer came, or the client gave up. */
  readonly endUs: number;
  readonly outcome: Outcome;
  /** The operation is part of a failed check's evidence. */
  readonly isOffending: boolean;
}
