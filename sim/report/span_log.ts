/** Records spans of time. A span is opened under a key, and closed by key, by a predicate, or at the end of the run. */
import type { SpanKind, SpanRecord } from './record.ts';

interface OpenSpan {
  readonly lane: number;
  readonly kind: SpanKind;
  readonly fromUs: number;
  readonly term: number;
  readonly text: string;
}

export class SpanLog {
  readonly #open = new Map<string, OpenSpan>();
  readonly #spans: SpanRecord[] = [];

  /** Closes any open span with the same key first. */
  open(nowUs: number, key: string, span: Omit<OpenSpan, 'fromUs'>): void {
    this.close(nowUs, key);
    this.#open.set(key, { ...span, fromUs: nowUs });
  }

  isOpen(key: string): boolean {
    return this.#open.has(key);
  }

  /** Does nothing when nothing is open under the key. `note` is added to the text. */
  close(nowUs: number, key: string, note = ''): void {
    const span = this.#open.get(key);
    if (span === undefined) return;
    this.#open.delete(key);
    const { lane, kind, fromUs, term, text } = span;
    // A span of zero length is dropped.
    if (fromUs < nowUs) this.#spans.push({ lane, kind, fromUs, toUs: nowUs, term, text: text + note });
  }

  /** Closes every span that passes the test. */
  closeAll(nowUs: number, test: (span: { lane: number; kind: SpanKind }) => boolean, note = ''): void {
    for (const [key, span] of [...this.#open]) if (test(span)) this.close(nowUs, key, note);
  }

  /** All spans sorted by start. Open ones end now. */
  finish(nowUs: number): SpanRecord[] {
    return this.since(0, nowUs);
  }

  /** Like `finish`, without the spans that ended before `sinceUs`. */
  since(sinceUs: number, nowUs: number): SpanRecord[] {
    const spans = this.#spans.slice(this.#spans.findLastIndex(({ toUs }) => toUs < sinceUs) + 1);
    for (const { lane, kind, fromUs, term, text } of this.#open.values()) {
      if (fromUs < nowUs) spans.push({ lane, kind, fromUs, toUs: nowUs, term, text });
    }
    return spans.sort((a, b) => a.fromUs - b.fromUs || a.toUs - b.toUs);
  }
}
