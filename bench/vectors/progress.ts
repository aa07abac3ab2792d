/** Progress goes to standard error, so that standard output holds only the tables. */

const INTERVAL_MS = 10_000;
let shownAtMs = 0;

export function announce(text: string): void {
  shownAtMs = performance.now();
  process.stderr.write(`${text}\n`);
}

/** Prints a line unless one was printed lately. */
export function progress(what: string, done: number, total: number): void {
  if (performance.now() - shownAtMs < INTERVAL_MS) return;
  announce(`  ${what} ${done.toLocaleString('en')} of ${total.toLocaleString('en')}`);
}

export function* withProgress<T>(what: string, items: Iterable<T>, total: number): Generator<T> {
  let done = 0;
  for (const item of items) {
    if (++done % 1000 === 0) progress(what, done, total);
    yield item;
  }
}
