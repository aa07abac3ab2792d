/** Runs exporters over a link. Many can begin together, so that small keys cost no round trips of their own. */

import { ClientError } from '../../client/client_error.ts';
import { firstError } from '../../client/link.ts';
import type { Steps } from '../../io/steps.ts';
import type { Exporting, ExportRecord, ExportStep, ReadReply, Words } from '../../protocol/kind_exchange.ts';
import type { BucketLink } from './bucket_link.ts';

export type Link = Pick<BucketLink, 'ask' | 'send'>;
export type Warn = (message: string) => void;

/** An exporter that has made this many records waits for its turn. */
const HELD_RECORDS = 32;

export class ExportRun<T = void> {
  readonly #exporting: Exporting<T>;
  readonly #warn: Warn;
  /** The commands that the exporter waits for, or its result. */
  #next: IteratorResult<Extract<ExportStep, { ask: unknown } | { send: unknown }>, T>;
  #held: (readonly ExportRecord[])[] = [];

  constructor(exporting: Exporting<T>, warn: Warn) {
    this.#exporting = exporting;
    this.#warn = warn;
    this.#next = this.#advance(exporting.next([]));
  }

  /** Empty once the exporter has ended. */
  get commands(): readonly Words[] {
    if (this.#next.done === true) return [];
    const step = this.#next.value;
    return 'ask' in step ? step.ask : step.send;
  }

  /** Undefined until the exporter has ended. */
  get result(): T | undefined {
    return this.#next.done === true ? this.#next.value : undefined;
  }

  get mayGoAhead(): boolean {
    return this.#next.done !== true && this.#held.reduce((sum, page) => sum + page.length, 0) < HELD_RECORDS;
  }

  /** Gives the exporter the replies to its `commands`. @throws whatever the exporter does not catch */
  resume(replies: readonly ReadReply[]): void {
    const step = this.#next;
    const refusal = step.done !== true && 'ask' in step.value ? firstError(replies) : undefined;
    const exporting = this.#exporting;
    this.#next = this.#advance(
      refusal === undefined ? exporting.next(replies) : exporting.throw(new ClientError('REPLY', refusal)),
    );
  }

  /** Yields the records so far, and then runs the exporter to its end. */
  async *pages(link: Link): AsyncGenerator<readonly ExportRecord[], T> {
    for (;;) {
      yield* this.#held.splice(0);
      if (this.#next.done === true) return this.#next.value;
      this.resume(this.commands.length === 0 ? [] : await link.send(this.commands));
    }
  }

  #advance(first: IteratorResult<ExportStep, T>) {
    for (let next = first; ; next = this.#exporting.next([])) {
      if (next.done === true) return next;
      const step = next.value;
      if ('records' in step) this.#held.push(step.records);
      else if ('warning' in step) this.#warn(step.warning);
      else return { value: step };
    }
  }
}

/** Sends the commands of all runs in common pipelines, until each has ended or holds enough records. */
export async function startTogether(runs: readonly ExportRun<unknown>[], link: Link): Promise<void> {
  const rounds = roundsOf(runs);
  for (let next = rounds.next([]); next.done !== true;) next = rounds.next(await link.send(next.value));
}

/** `startTogether` as steps, in that bucket. */
export function* runTogether(
  runs: readonly ExportRun<unknown>[],
  link: BucketLink,
  bucket: string,
): Steps<void> {
  const rounds = roundsOf(runs);
  for (let next = rounds.next([]); next.done !== true;)
    next = rounds.next(yield* link.exchange({ commands: next.value, bucket }));
}

function* roundsOf(runs: readonly ExportRun<unknown>[]): Generator<Words[], void, readonly ReadReply[]> {
  for (;;) {
    const going = runs.filter((run) => run.mayGoAhead);
    if (going.length === 0) return;
    const commands = going.flatMap((run) => run.commands);
    const replies = commands.length === 0 ? [] : yield commands;
    let at = 0;
    for (const run of going) {
      const { length } = run.commands;
      run.resume(replies.slice(at, at + length));
      at += length;
    }
  }
}
