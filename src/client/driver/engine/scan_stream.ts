/** A scan that resumes after its last page when a node fails. It starts at the first `next`. */
import type { Outcome } from '../../../base/errors.ts';
import type { Entry, Page } from '../../../wire/envelopedb_pb.ts';
import type { Call, CallTerms } from './call.ts';
import type { Engine } from './engine.ts';
import { Inbox, type Reader, type Stream } from './inbox.ts';
import type { Fields } from './requests.ts';

export class ScanStream implements Stream<Entry> {
  readonly #engine: Engine;
  readonly #terms: CallTerms;
  readonly #inbox = new Inbox<Entry>();
  /** The part of the range that has not arrived yet. */
  #rest: Fields<'scan'>;
  #call: Call<'scan'> | null = null;

  constructor(engine: Engine, scan: Fields<'scan'>, terms: CallTerms) {
    this.#engine = engine;
    this.#rest = scan;
    this.#terms = terms;
  }

  next(reader: Reader<Entry>): void {
    const wasWaiting = this.#inbox.hasReaders;
    this.#inbox.next(reader);
    if (wasWaiting || !this.#inbox.hasReaders) return;
    if (this.#call !== null) this.#call.restartTimeout(this.#terms.timeoutMs);
    else
      this.#call = this.#engine.call({ case: 'scan', value: this.#rest }, this.#terms, (page) =>
        this.#onPage(page),
      );
  }

  close(error?: Error): void {
    this.#call?.cancel();
    this.#inbox.close(error);
  }

  #onPage(outcome: Outcome<Page>): void {
    const call = this.#call;
    if (!outcome.ok || call === null) {
      this.#inbox.end(outcome.ok ? undefined : outcome.error);
      return;
    }
    const { entries, next } = outcome.value;
    const { limit = 0, reverse } = this.#rest;
    const isLast = next === undefined || (limit > 0 && entries.length >= limit);
    if (isLast) call.cancel();
    else {
      const bound = reverse ? { end: next } : { start: next };
      this.#rest = { ...this.#rest, ...bound, limit: limit === 0 ? 0 : limit - entries.length };
      call.body = { case: 'scan', value: this.#rest };
    }
    const { attempts } = call;
    this.#inbox.push(entries, () => call.credit(attempts));
    if (isLast) this.#inbox.end();
    // The timeout runs only while a reader waits.
    else call.restartTimeout(this.#inbox.hasReaders ? this.#terms.timeoutMs : Number.POSITIVE_INFINITY);
  }
}
