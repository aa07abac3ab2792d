/**
 * Checks a driver's scans and feeds on a bucket of its own, whose keys are written once and never deleted.
 *
 * A scan must be in order, respect its limit, and miss no key that was acknowledged before it began. A feed must report every
 * key that was written after it began, and none twice. Neither may show a key whose write was refused.
 */
import { sometimes } from '../../../../src/base/rare.ts';
import { hasCode } from '../../../../src/client/driver/driver_error.ts';
import { FeedStream } from '../../../../src/client/driver/engine/feed_stream.ts';
import { ScanStream } from '../../../../src/client/driver/engine/scan_stream.ts';
import { fromUtf8, utf8 } from '../../../../src/codec/bytes.ts';
import { type SimDriver, TIMEOUT_MS_MAX } from './sim_driver.ts';

const WRITE_THINK_MS_MAX = 150;
const SCAN_THINK_MS_MAX = 1500;
/** A slow reader lets the stream run out of credit, and gives faults time to interrupt it. */
const READ_MS_MAX = 20;

export class StreamCheck {
  readonly #driver: SimDriver;
  readonly #bucket: string;
  readonly #states = new Map<string, 'unknown' | 'refused' | 'done'>();
  /** The keys that any scan or feed has shown. */
  readonly #shown = new Set<string>();
  /** What the running feed has reported, and what it must report. Null while there is none. */
  #feed: { readonly reported: Set<string>; readonly owed: Set<string> } | null = null;
  #isOver = false;

  constructor(driver: SimDriver) {
    this.#driver = driver;
    this.#bucket = driver.name;
    this.#follow();
    driver.loop(WRITE_THINK_MS_MAX, (next) => this.write(next));
    driver.loop(SCAN_THINK_MS_MAX, (next) => this.#scan(next));
  }

  /** Describes what the feed has yet to report, or returns null. */
  get backlog(): string | null {
    if (this.#feed === null) return 'no feed runs';
    const { owed, reported } = this.#feed;
    const missing = [...owed].filter((key) => !reported.has(key));
    return missing.length === 0 ? null : `the feed has not reported ${missing.join(' ')}`;
  }

  write(done: (isAcknowledged: boolean) => void): void {
    const key = `${this.#driver.random.below(1000)}.${this.#states.size}`;
    const feed = this.#feed;
    this.#states.set(key, 'unknown');
    const put = {
      bucket: this.#bucket,
      key: utf8(key),
      kind: { case: 'put', value: { value: utf8(key) } },
    } as const;
    this.#driver.call({ case: 'operation', value: put }, (ending) => {
      const state = typeof ending === 'object' ? 'done' : ending;
      this.#states.set(key, state);
      if (state === 'done') feed?.owed.add(key);
      done(state === 'done');
    });
  }

  /** Call it just before the driver closes. */
  finish(): void {
    this.#isOver = true;
    const wrong = [...this.#shown].find((key) => (this.#states.get(key) ?? 'refused') === 'refused');
    if (wrong !== undefined)
      this.#driver.fail(`a stream showed ${wrong}, which was refused or never written`);
  }

  #follow(): void {
    const driver = this.#driver;
    const feed = { reported: new Set<string>(), owed: new Set<string>() };
    const onError = (error: Error): void => {
      if (this.#isOver) return;
      if (hasCode(error, 'FEED_EXPIRED')) sometimes('the feed of a driver has expired at every node');
      else driver.endingOf({ ok: false, error });
      this.#feed = null;
      driver.soon(WRITE_THINK_MS_MAX, () => this.#follow());
    };
    const read = (): void =>
      stream.next((outcome) => {
        if (!outcome.ok) onError(outcome.error);
        else if (outcome.value !== null) {
          const key = this.#show(outcome.value.change);
          if (feed.reported.has(key)) driver.fail(`the feed reported ${key} twice`);
          feed.reported.add(key);
          driver.soon(READ_MS_MAX, read);
        }
      });
    const stream = new FeedStream(driver.engine, { bucket: this.#bucket }, TIMEOUT_MS_MAX, (error) => {
      if (error !== null) onError(error);
      else {
        this.#feed = feed;
        read();
      }
    });
  }

  #scan(done: () => void): void {
    const driver = this.#driver;
    const [reverse, limit] = [driver.random.chance(500), driver.random.pick([0, 0, 7])];
    const owed = [...this.#states].filter(([, state]) => state === 'done').map(([key]) => key);
    const stream = new ScanStream(
      driver.engine,
      { bucket: this.#bucket, reverse, limit },
      { timeoutMs: TIMEOUT_MS_MAX },
    );
    const keys: string[] = [];
    const isBefore = (a: string, b: string): boolean => (reverse ? a > b : a < b);
    const onEnd = (): void => {
      const isCut = limit > 0 && keys.length >= limit;
      const missed = owed.find((key) => !keys.includes(key) && (!isCut || isBefore(key, keys[limit - 1])));
      const isOrdered = keys.every((key, at) => at === 0 || isBefore(keys[at - 1], key));
      if (missed !== undefined) driver.fail(`a scan missed ${missed}: ${keys.join(' ')}`);
      if (!isOrdered || (isCut && keys.length > limit))
        driver.fail(`a scan with the limit ${limit} gave ${keys.join(' ')}`);
    };
    const read = (): void =>
      stream.next((outcome) => {
        const entry = this.#isOver ? 'refused' : driver.endingOf(outcome);
        if (entry === null) onEnd();
        if (entry === null || typeof entry === 'string') done();
        else {
          keys.push(this.#show(entry));
          driver.soon(READ_MS_MAX, read);
        }
      });
    read();
  }

  #show(item: { readonly key: Uint8Array; readonly value?: Uint8Array | undefined }): string {
    const [key, value] = [item.key, item.value ?? new Uint8Array(0)].map(fromUtf8);
    if (value !== key) this.#driver.fail(`a stream showed ${key} with the value '${value}'`);
    this.#shown.add(key);
    return key;
  }
}
