/** Records the nodes' disk operations from the trace, and maps its file numbers back to names. */
import type { MarkKind } from './record.ts';
import type { SpanLog } from './span_log.ts';

export class DiskLog {
  readonly #spans: SpanLog;
  readonly #mark: (lane: number, kind: MarkKind, text: string) => void;
  /** The file names, by node and then by the file's number in the trace. */
  readonly #names = new Map<number, Map<number, string>>();

  constructor(spans: SpanLog, mark: (lane: number, kind: MarkKind, text: string) => void) {
    this.#spans = spans;
    this.#mark = mark;
  }

  /** @param what The disk operation, such as `append`, `sync` or `rename`. Unknown ones are shown as they are. */
  onEvent(nowUs: number, lane: number, what: string, name: string | null, a: number, b: number): void {
    switch (what) {
      case 'create':
      case 'rename':
        this.#rename(lane, a, name?.split(' ').at(-1) ?? '');
        this.#mark(lane, 'disk', `${what} ${(name ?? '').split(' ').map(short).join(' → ')}`);
        return;
      case 'append':
        this.#mark(lane, 'disk', `append to ${this.#nameOf(lane, a)} at ${b}`);
        return;
      case 'sync':
        this.#spans.open(nowUs, `sync ${lane} ${a} ${b}`, {
          lane,
          kind: 'sync',
          term: 0,
          text: `sync ${this.#nameOf(lane, a)} up to ${b}`,
        });
        return;
      case 'synced':
        this.#spans.close(nowUs, `sync ${lane} ${a} ${b}`);
        return;
      case 'sync-failed':
        this.#spans.close(nowUs, `sync ${lane} ${a} ${b}`, ', failed');
        this.#mark(lane, 'disk', `sync of ${this.#nameOf(lane, a)} fails`);
        return;
      default:
        this.#mark(lane, 'disk', `${what} ${name === null ? this.#nameOf(lane, a) : short(name)}`);
    }
  }

  #rename(lane: number, number: number, path: string): void {
    let names = this.#names.get(lane);
    if (names === undefined) {
      names = new Map();
      this.#names.set(lane, names);
    }
    names.set(number, short(path));
  }

  #nameOf(lane: number, number: number): string {
    return this.#names.get(lane)?.get(number) ?? `file ${number}`;
  }
}

/** Strips the data directory from a path. */
function short(path: string): string {
  return path.replace(/^\/data\//, '');
}
