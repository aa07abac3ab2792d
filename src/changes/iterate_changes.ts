/**
 * Runs a stream beside the consumer of `changes`. Each write of the stream waits until the consumer has asked for the event after
 * its last. A consumer may leave in the middle of a moment, where no checkpoint is possible, so the directory then gets the ids
 * of the handled events, and the next call skips those.
 */

import type { FollowerEvent } from '../backup/follower/follower.ts';
import { parseAddresses } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import { utf8 } from '../codec/bytes.ts';
import { formatBytes } from '../display/figures.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import type { Steps } from '../io/steps.ts';
import type { ChangesOptions } from './changes_options.ts';
import { Handled, type LastIds } from './handled.ts';
import { openDirectory } from './open_directory.ts';
import { type OpenSource, openCluster, openHistory } from './open_source.ts';
import type { Switch } from './stream/change_stream.ts';
import { INCLUDED, type StreamEvent } from './stream/event.ts';
import { describeSwitch, StreamRun } from './stream_run.ts';
import type { Target } from './target.ts';
import { TroubleNotes } from './trouble_notes.ts';

const BYTES_PER_SECOND = 2 ** 26;

/** Passes each write of the stream to the consumer. */
class Handover implements Target {
  /** Replaced before the first write, by what the directory has. */
  handled = new Handled();
  #write: { readonly events: readonly StreamEvent[]; readonly done: () => void } | null = null;
  #isClosed = false;
  #wake = (): void => {};

  *write(events: readonly StreamEvent[]): Steps<void> {
    yield (done) => {
      // Fake timers replace `queueMicrotask`.
      this.#write = { events, done: () => void Promise.resolve(null).then(done) };
      this.#wake();
    };
  }

  *confirm(): Steps<void> {}

  close(): void {
    this.#isClosed = true;
    this.#wake();
  }

  /** Waits for the next write. Null once the stream has ended. */
  async next(): Promise<readonly StreamEvent[] | null> {
    while (this.#write === null && !this.#isClosed)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    return this.#isClosed ? null : (this.#write?.events ?? null);
  }

  onHandled(): void {
    this.#write?.done();
    this.#write = null;
  }
}

export async function* iterateChanges(options: ChangesOptions): AsyncGenerator<StreamEvent, void, void> {
  options.signal?.throwIfAborted();
  const ending = new AbortController();
  const onAbort = (): void => ending.abort(options.signal?.reason);
  options.signal?.addEventListener('abort', onAbort);
  const handover = new Handover();
  // The run only ends by an error. It closes everything by itself, also if the consumer never asks again.
  const ended = run(options, handover, ending.signal)
    .catch((error: unknown) => error)
    .finally(() => {
      options.signal?.removeEventListener('abort', onAbort);
      handover.close();
    });
  let isLeft = true;
  try {
    for (let events = await handover.next(); events !== null; events = await handover.next()) {
      for (const event of events) {
        if (ending.signal.aborted) break;
        if (handover.handled.has(event)) continue;
        yield event;
        handover.handled.add(event);
      }
      handover.onHandled();
    }
    isLeft = false;
  } finally {
    ending.abort();
    const error = await ended;
    // biome-ignore lint/correctness/noUnsafeFinally: a `break` must hear that its position was not saved
    if (!isLeft || error !== ending.signal.reason) throw error;
  }
}

async function run(options: ChangesOptions, target: Handover, signal: AbortSignal): Promise<void> {
  const { from = 'snapshot', buckets = [], prefixes = [], include: included = [], data = null } = options;
  check(options);
  const filter = { buckets, prefixes: prefixes.map((one) => (typeof one === 'string' ? utf8(one) : one)) };
  const start = from === 'snapshot' ? 'snapshot' : 'changes';
  const directory = await openDirectory(data, 'an iterator');
  try {
    target.handled = new Handled((directory.state as LastIds | null) ?? {});
    const { source, close } = await openSource(options, directory.name);
    const onEvent = reporter(options);
    const onSwitch = (done: Switch): void => {
      if (done.keys > 0) process.emitWarning(describeSwitch(done));
    };
    try {
      await runToEnd(
        new StreamRun({
          clock: new NodeClock(),
          compressions: nodeCompressions,
          source,
          directory,
          target,
          filter,
          included,
          start,
          signal,
          onEvent,
          onSwitch,
        }).run(),
      );
    } catch (error) {
      // The steps have wrapped a reason that is no `Error`.
      signal.throwIfAborted();
      throw error;
    } finally {
      close();
      if (data !== null) await runToEnd(directory.save(target.handled.ids));
    }
  } finally {
    directory.close();
  }
}

function check({
  node,
  backup,
  history,
  encryptionKeyFile,
  from,
  buckets,
  prefixes,
  include = [],
  data,
}: ChangesOptions): void {
  const refuse = (why: string): never => {
    throw new EnvelopeError('INVALID', why);
  };
  if ((node === undefined) === (backup === undefined)) refuse('changes takes either node or backup');
  if (from instanceof Date ? Number.isNaN(from.getTime()) : ![undefined, 'snapshot', 'now'].includes(from))
    refuse("from is 'snapshot', 'now' or a valid Date");
  if (node !== undefined && (from instanceof Date || (history ?? encryptionKeyFile) !== undefined))
    refuse('history, encryptionKeyFile and a date in from need backup, not node');
  if (!Array.isArray(buckets ?? []) || !Array.isArray(prefixes ?? []))
    refuse('buckets and prefixes are arrays');
  if (!Array.isArray(include) || !include.every((one) => INCLUDED.includes(one)))
    refuse(`include is an array of some of ${INCLUDED.join(', ')}`);
  if (data?.trim() === '') refuse('data is empty: name a directory, or leave it out');
}

async function openSource(options: ChangesOptions, name: string): Promise<OpenSource> {
  const { node = '', backup, history, encryptionKeyFile = '', from } = options;
  if (backup === undefined) {
    const address = parseAddresses(node);
    if (!address.ok) throw new EnvelopeError('INVALID', `node: ${address.why}`);
    const reportAs = { use: 'changes', name, life: options.data ? 'resumable' : 'temporary' } as const;
    return openCluster(address.value, { access: () => options, bytesPerSecond: BYTES_PER_SECOND, reportAs });
  }
  return await openHistory(backup, encryptionKeyFile, {
    history: history?.toLowerCase() ?? null,
    historyOption: 'the option history',
    startMs: from instanceof Date ? from.getTime() : Infinity,
    formatTime: (timeMs) => new Date(timeMs).toISOString(),
    formatBytes,
  });
}

function reporter({ onTrouble }: ChangesOptions): (event: FollowerEvent) => void {
  const notes = new TroubleNotes('reading the changes', (line) => process.emitWarning(line));
  return (event) => {
    if (event.type !== 'trouble') return;
    if (onTrouble === undefined) notes.note(event.error);
    else if (event.error !== null) onTrouble(event.error);
  };
}
