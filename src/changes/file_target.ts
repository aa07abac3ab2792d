/**
 * JSON Lines appended to a file. A crash or a full disk may leave half a line at its end, and a power cut also zeros among the lines
 * that were not synced. The file is cut before the first such line: those events have not been confirmed, so they come again. When
 * the path names another file or none, as after a log rotation, the target syncs the old file and opens the path anew.
 */
import { Waits } from '../backup/waits.ts';
import { EnvelopeError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import type { SharedFile } from '../io/shared_file.ts';
import type { Steps } from '../io/steps.ts';
import { toBuffer } from '../tools/exchange/record.ts';
import { LINE_START, LineEncoder } from './event_json.ts';
import type { StreamEvent } from './stream/event.ts';
import type { StreamDirectory } from './stream_directory.ts';
import type { Target, TargetContext } from './target.ts';

const SEARCH_BYTES = size('event-file-search-bytes', 64 * 1024, 100);
/** A sync begins after this much, so that `confirm` has little left to wait for. */
const UNSYNCED_BYTES_MAX = size('event-file-unsynced-bytes', 16 * 1024 * 1024, 3000);
const NEWLINE = 10;

/** What the stream's directory remembers. All confirmed events of that file lie in its first `syncedBytes`. */
interface Saved {
  readonly file: string;
  readonly syncedBytes: number;
}

type Context = Pick<TargetContext, 'directory' | 'clock'>;

export class FileTarget implements Target {
  readonly encoder = new LineEncoder();
  readonly #open: () => SharedFile;
  readonly #directory: StreamDirectory;
  readonly #waits: Waits;
  #file: SharedFile;
  /** The last lines are written while the next are made. */
  #isWriting = false;
  #isSyncing = false;
  #unsyncedBytes = 0;
  /** The first failure of a write or a sync. No call succeeds after it. */
  #failure: Error | null = null;
  #hasSyncFailed = false;
  #state: 'open' | 'closing' | 'closed' = 'open';

  private constructor(open: () => SharedFile, { directory, clock }: Context) {
    this.#open = open;
    this.#directory = directory;
    this.#waits = new Waits(clock);
    this.#file = open();
  }

  /** @param open Opens the file that the path names then. @throws EnvelopeError `USAGE`, `LOCKED`; DiskError */
  static *open(open: () => SharedFile, context: Context): Steps<FileTarget> {
    const target = new FileTarget(open, context);
    try {
      yield* target.#prepare();
      return target;
    } catch (error) {
      target.close();
      throw error;
    }
  }

  *write(events: readonly StreamEvent[]): Steps<void> {
    yield* this.onMoment();
    const lines = this.encoder.encode(events);
    this.#isWriting = true;
    this.#file.append(lines, (error) => {
      this.#isWriting = false;
      this.#unsyncedBytes += lines.length;
      this.#onEnded(error);
    });
  }

  /** Follows a rotation. */
  *onMoment(): Steps<void> {
    yield* this.#until(() => !this.#isWriting);
    if (this.#file.isNamed()) return;
    yield* this.confirm();
    const next = this.#open();
    this.#file.close();
    this.#file = next;
    yield* this.#prepare();
  }

  *confirm(): Steps<void> {
    yield* this.#until(() => !this.#isWriting && !this.#isSyncing);
    this.#sync();
    yield* this.#until(() => !this.#isSyncing);
    const saved: Saved = { file: this.#file.id, syncedBytes: this.#file.size() };
    if (saved.syncedBytes !== this.#confirmedBytes) yield* this.#directory.save(saved);
  }

  close(): void {
    if (this.#state !== 'open') return;
    this.#state = 'closing';
    this.#onEnded(null);
  }

  /** Null if the directory does not know this file. */
  get #confirmedBytes(): number | null {
    const saved = this.#directory.state as Saved | null;
    return saved?.file === this.#file.id ? saved.syncedBytes : null;
  }

  *#prepare(): Steps<void> {
    const file = this.#file;
    yield* cutAfterLastLine(file, yield* rewriteUpToZero(file, this.#confirmedBytes ?? file.size()));
    yield (done) => file.syncName(done);
    yield* this.confirm();
  }

  *#until(condition: () => boolean): Steps<void> {
    yield* this.#waits.until(condition);
    if (this.#failure !== null) throw this.#failure;
    if (this.#state !== 'open') throw new EnvelopeError('CLOSED', `${this.#file.path} is closed`);
  }

  #sync(): void {
    this.#isSyncing = true;
    this.#unsyncedBytes = 0;
    this.#file.sync((error) => {
      this.#isSyncing = false;
      this.#hasSyncFailed ||= error !== null;
      this.#onEnded(error);
    });
  }

  #onEnded(error: Error | null): void {
    this.#failure ??= error;
    this.#waits.wake();
    const isHealthy = this.#failure === null && this.#state === 'open';
    if (isHealthy && !this.#isSyncing && this.#unsyncedBytes >= UNSYNCED_BYTES_MAX.value) this.#sync();
    if (this.#isWriting || this.#isSyncing) return;
    if (this.#failure !== null) this.#dropDamage();
    if (this.#state !== 'closing') return;
    this.#state = 'closed';
    this.#file.close();
  }

  /** After a failed sync, the kernel may go on showing lines that the disk lacks, and report later syncs as successful. */
  #dropDamage(): void {
    const file = this.#file;
    try {
      const end = Math.min(file.size(), (this.#hasSyncFailed ? this.#confirmedBytes : null) ?? Infinity);
      // The last line is this run's own, and so is short enough for one turn.
      for (const _pause of cutAfterLastLine(file, end));
    } catch (error) {
      // The next start cuts half a line, and the first failure is the one to report.
      if (!(error instanceof EnvelopeError)) throw error;
    }
  }
}

/**
 * Writes the unconfirmed bytes again, since the last run may have been killed in a sync that failed.
 * @returns the place of the first zero, or else the file's size. No line has a zero.
 */
function* rewriteUpToZero(file: SharedFile, from: number): Steps<number> {
  const size = file.size();
  for (let start = from; start < size; start += SEARCH_BYTES.value) {
    const bytes = file.read(start, Math.min(SEARCH_BYTES.value, size - start));
    const found = toBuffer(bytes).indexOf(0);
    file.rewrite(start, bytes);
    if (found >= 0) {
      sometimes('a power cut has left zeros in a file of events');
      return start + found;
    }
    yield null;
  }
  return size;
}

/** Keeps the whole lines before `end`. @throws EnvelopeError `USAGE` if the unfinished line is not an event's. */
function* cutAfterLastLine(file: SharedFile, end: number): Steps<void> {
  let lineAt = 0;
  for (let to = end; to > 0 && lineAt === 0; to -= SEARCH_BYTES.value) {
    const from = Math.max(0, to - SEARCH_BYTES.value);
    const found = toBuffer(file.read(from, to - from)).lastIndexOf(NEWLINE);
    if (found >= 0) lineAt = from + found + 1;
    else yield null;
  }
  if (lineAt === file.size()) return;
  // After a power failure, some file systems show zeros in place of what was not synced.
  const begins = fromUtf8(file.read(lineAt, Math.min(end - lineAt, LINE_START.length))).replace(/\0+$/, '');
  if (!LINE_START.startsWith(begins))
    throw new EnvelopeError(
      'USAGE',
      `${file.path} ends with something other than an event: name another file`,
    );
  file.truncate(lineAt);
}
