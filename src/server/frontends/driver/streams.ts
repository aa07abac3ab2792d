/**
 * The requests that outlast one read: scans, feeds and waits for a change. Each repeats an ordinary call, so every read checks
 * the user's rights anew. A stream reads only while it has credit, so a slow consumer costs the node nothing.
 */
import { size } from '../../../base/sizes.ts';
import { ask } from '../../../protocol/command.ts';
import type { ErrorInit } from '../../../wire/encoders.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import { ErrorCode } from '../../../wire/envelopedb_pb.ts';
import { NO_INSTANT } from '../../cluster/transactions/instant_scans.ts';
import { type Body, errorBody } from '../calls/errors.ts';
import type { CallDone, FramedCall } from '../calls/framed_call.ts';
import type { Meaning } from './meaning.ts';
import type { ProgressWatch, Sleeper } from './progress_watch.ts';
import { changesBody, getBody, pageBody } from './responses.ts';
import type { Translator } from './translator.ts';

export const FIRST_CREDIT = 2;
const PAGE_ENTRIES = size('driver-page-entries', 1000, 2);
/** The first pages are shorter, since many callers leave a scan early. */
const FIRST_PAGE_ENTRIES = size('driver-first-page-entries', 100, 1);
const AWAIT_MS_MAX = 10_000;
/** An idle feed reports its position this often, if that has moved. */
const POSITION_MS = 1000;

/** The connection, as a stream sees it. */
export interface StreamHost {
  readonly translator: Translator;
  readonly progress: ProgressWatch;
  readonly locks: { wait(request: wire.AwaitChange): Reader | null };
  nowMs(): number;
  /** Makes a call for the stream, which starts in the next turn. */
  submit(stream: Pick<Stream, 'id' | 'bytes'>, meaning: Meaning, done: CallDone): FramedCall;
  send(id: number, body: Body): void;
  onStreamEnd(stream: Stream): void;
}

/** What a kind of stream does with the response to its last read. */
export interface Step {
  readonly send: Body | null;
  readonly next: 'read' | 'sleep' | 'end';
  /** The shortest time to sleep. */
  readonly restMs?: number;
}

/** `cancelled`: by the client, or by the end of its connection. */
export type Ending = 'answered' | 'failed' | 'cancelled';

export interface Reader {
  /** The key whose shard it watches while it sleeps; null for all shards. */
  readonly key: Uint8Array | null;
  read(): Meaning;
  take(body: Body, nowMs: number): Step;
  /** Called when the stream has ended and has no call in flight. */
  onEnd?(ending: Ending): void;
}

export class Stream implements Sleeper {
  readonly id: number;
  readonly bytes: number;
  readonly key: Uint8Array | null;
  progress = 0;
  readAtMs = 0;
  restsUntilMs = 0;
  readonly #host: StreamHost;
  readonly #reader: Reader;
  #credit = FIRST_CREDIT;
  #state: 'idle' | 'reading' | 'sleeping' | 'ended' = 'idle';
  /** The read in flight. */
  #call: FramedCall | null = null;

  constructor({ id, bytes }: { id: number; bytes: number }, reader: Reader, host: StreamHost) {
    this.id = id;
    this.bytes = bytes;
    this.key = reader.key;
    this.#reader = reader;
    this.#host = host;
  }

  addCredit(responses: number): void {
    this.#credit += responses;
    if (this.#state === 'idle') this.wake();
  }

  wake(): void {
    const host = this.#host;
    this.#state = this.#credit > 0 ? 'reading' : 'idle';
    if (this.#state === 'idle') return;
    this.progress = host.progress.of(this.key);
    this.readAtMs = host.nowMs();
    this.#call = host.submit(this, this.#reader.read(), this.#onRead);
  }

  /** A stream whose read is still queued keeps its place and memory until that read is done. */
  end(ending: Ending = 'cancelled'): void {
    this.#state = 'ended';
    this.#host.progress.remove(this);
    if (this.#call !== null) {
      this.#call.cancel();
      return;
    }
    this.#host.onStreamEnd(this);
    this.#reader.onEnd?.(ending);
  }

  readonly #onRead = (_call: FramedCall, body: Body): void => {
    this.#call = null;
    if (this.#state === 'ended') {
      this.end();
      return;
    }
    const host = this.#host;
    const nowMs = host.nowMs();
    const {
      send,
      next,
      restMs = 0,
    }: Step = body.case === 'error' ? failureOf(body.value) : this.#reader.take(body, nowMs);
    if (send !== null) {
      this.#credit--;
      host.send(this.id, send);
    }
    if (next === 'end') this.end(body.case === 'error' ? 'failed' : 'answered');
    else if (next === 'read') this.wake();
    else {
      this.#state = 'sleeping';
      this.restsUntilMs = nowMs + restMs;
      // A page with changes may have been cut short, so the feed reads again soon.
      if (send?.case === 'changes' && send.value.changes?.length) this.progress = -1;
      host.progress.add(this);
    }
  };
}

/** A stream writes nothing but a waiter's place, which may be written again. */
function failureOf(error: ErrorInit): Step {
  const retryable = error.retryable === true || error.code === ErrorCode.UNKNOWN_OUTCOME;
  return { send: errorBody({ ...error, retryable, mayHaveApplied: false }), next: 'end' };
}

/** Returns null if the request is no stream. */
export function readerOf({ body, consistency }: wire.Request, host: StreamHost): Reader | null {
  switch (body.case) {
    case 'scan':
      return scanReader(body.value, consistency, host);
    case 'feed':
      return feedReader(body.value, host);
    case 'awaitChange':
      return host.locks.wait(body.value) ?? changeReader(body.value, host);
    default:
      return null;
  }
}

function scanReader(scan: wire.Scan, consistency: wire.Consistency | undefined, host: StreamHost): Reader {
  const { bucket, prefix, reverse } = scan;
  const answer = scan.keysOnly ? 'keys' : 'entries';
  const order = reverse ? 'descending' : 'ascending';
  let from: Uint8Array = scan.start;
  let to: Uint8Array | null = scan.end ?? null;
  let left = scan.limit || Number.POSITIVE_INFINITY;
  let taken = 0;
  return {
    key: null,
    read() {
      const limit = Math.min(left, PAGE_ENTRIES.value, Math.max(FIRST_PAGE_ENTRIES.value, 4 * taken));
      return host.translator.read(
        // A bound may be one byte longer than a key: the least key above the longest one.
        { verb: 'RANGE', bucket, keys: [prefix, from.subarray(1), to?.subarray(1) ?? prefix] },
        consistency,
        (name) => ask({ type: 'range', bucket: name, from, to, prefix, limit, answer, order, ...NO_INSTANT }),
        (result) => pageBody(result, answer),
      );
    },
    take(body) {
      const { entries = [], next } = body.case === 'page' ? body.value : {};
      left -= entries.length;
      taken += entries.length;
      if (next === undefined || left <= 0) return { send: { case: 'page', value: { entries } }, next: 'end' };
      if (reverse) to = next;
      else from = next;
      return { send: body, next: 'read' };
    },
  };
}

/** A feed always reads linearizably, so it never meets a position that is ahead of this node. */
function feedReader({ bucket, prefix, position: start }: wire.Feed, host: StreamHost): Reader {
  let position = start || '$';
  let sent = { position: '', atMs: Number.NEGATIVE_INFINITY };
  return {
    key: null,
    read: () =>
      host.translator.read(
        { verb: 'FEED', bucket, keys: [] },
        undefined,
        (_name, parse) => parse(position, 'PREFIX', prefix, 'LIMIT', PAGE_ENTRIES.value, 'WITHTYPES'),
        changesBody,
      ),
    take(body, nowMs) {
      const { changes = [], position: reached = position } = body.case === 'changes' ? body.value : {};
      position = reached;
      const isDue = position !== sent.position && nowMs >= sent.atMs + POSITION_MS;
      if (changes.length === 0 && !isDue) return { send: null, next: 'sleep' };
      sent = { position, atMs: nowMs };
      return { send: body, next: changes.length >= PAGE_ENTRIES.value ? 'read' : 'sleep' };
    },
  };
}

function changeReader({ bucket, key, revision }: wire.AwaitChange, host: StreamHost): Reader {
  // A sleeping stream reads again at least once a second.
  const lastReadAtMs = host.nowMs() + AWAIT_MS_MAX - 1500;
  return {
    key,
    read: () =>
      host.translator.read(
        { verb: 'GET', bucket, keys: [key] },
        undefined,
        (name) => ask({ type: 'get-revision', bucket: name, key }),
        getBody,
      ),
    take(body, nowMs) {
      const isSame = body.case === 'result' && body.value.revision === revision;
      return isSame && nowMs < lastReadAtMs ? { send: null, next: 'sleep' } : { send: body, next: 'end' };
    },
  };
}
