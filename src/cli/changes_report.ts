/** What `envelopedb changes` tells its operator on standard error, and its supervisor at the admin port. */

import type { FollowerEvent } from '../backup/follower/follower.ts';
import { counted } from '../base/counted.ts';
import type { ChangeStream, StreamStep } from '../changes/stream/change_stream.ts';
import { TroubleNotes } from '../changes/trouble_notes.ts';
import { formatMs } from '../display/figures.ts';
import { localTime } from './moment_time.ts';
import { Progress } from './progress.ts';

/** As a backup's. */
const LATE_MS = 60_000;
const STUCK_MS = 10 * 60_000;
/** A snapshot that ends sooner shows no progress. */
const SNAPSHOT_QUIET_MS = 1000;

export class ChangesReport {
  /** Null until it is open. */
  stream: () => ChangeStream | null = () => null;
  readonly progress = new Progress(process.stderr);
  readonly source = new TroubleNotes('reading the changes', (line) => this.say(line));
  readonly target = new TroubleNotes('writing the events', (line) => this.say(line));
  /** Progress would be drawn into the middle of the events. */
  readonly #sharesTerminal: boolean;
  #phase: 'starting' | 'snapshot' | 'switch' | 'following' = 'starting';
  #snapshotSinceMs = 0;

  constructor(to: string) {
    this.#sharesTerminal = to === '-' && process.stdout.isTTY === true && process.stderr.isTTY === true;
  }

  /** Null once the target is open, unless something has been failing for a while. The first base may still be on its way. */
  get whyNotReady(): string | null {
    if (this.stream() === null) return this.target.text ?? 'the stream is not open yet';
    const isUnreached = this.#phase === 'starting' && this.source.text !== null;
    return isUnreached ? this.source.text : this.#troubleOver(LATE_MS);
  }

  get whyStuck(): string | null {
    return this.#troubleOver(STUCK_MS);
  }

  say(text: string): void {
    this.progress.end();
    process.stderr.write(`${localTime(Date.now())} ${text}\n`);
  }

  readonly onEvent = (event: FollowerEvent): void => {
    if (event.type === 'trouble') this.source.note(event.error);
    else if (event.type !== 'progress') return;
    else if (event.what === 'downloading') this.progress.show('downloading a base', event.done, event.of);
    else if (!this.#sharesTerminal)
      this.progress.note(
        event.lagMs == null ? 'catching up' : `catching up: ${formatMs(event.lagMs)} behind`,
      );
  };

  onStep(step: StreamStep, { follower, events }: ChangeStream): void {
    const moment = (): string =>
      `${localTime(follower.moment?.timeMs ?? 0)} of history ${follower.moment?.history}`;
    const phase = step === 'snapshot' || step === 'switch' ? step : 'following';
    if (phase !== this.#phase) {
      this.#phase = phase;
      this.#snapshotSinceMs = performance.now();
      if (phase === 'switch')
        this.say('a standby was promoted: comparing its first state with the last one here');
      else
        this.say(
          phase === 'snapshot' ? `writing the snapshot as of ${moment()}` : `following, now at ${moment()}`,
        );
    }
    if (phase === 'following') {
      if (follower.status().progress === null) this.progress.end();
    } else if (!this.#sharesTerminal && performance.now() > this.#snapshotSinceMs + SNAPSHOT_QUIET_MS)
      this.progress.note(phase === 'switch' ? 'comparing' : `snapshot: ${counted(events, 'event')}`);
  }

  #troubleOver(limitMs: number): string | null {
    return [this.target, this.source].find(({ forMs }) => forMs > limitMs)?.text ?? null;
  }
}
