/**
 * Moves a session through time: plays, pauses, steps and seeks. All work is done in `tick`, in short slices, so
 * the page stays responsive. Seeking backwards replays a new session, and shows the old one until the new one has arrived.
 */
import type { Action } from './actions.ts';
import { SESSION_US_MAX } from './limits.ts';
import type { Link } from './link.ts';
import { Session } from './session.ts';

const SLICE_US = 5000;
/** A step ends at the next arrival of a message, or after this time. */
const STEP_US_MAX = 200_000;
/** Steps end at whole milliseconds. */
const STEP_US = 1000;
/** After a story's last step, time goes on for this long and then pauses. */
const EPILOGUE_US = 200_000;
/** A tab that was hidden does not catch up. */
const TICK_MS_MAX = 100;

export class Player {
  session: Session;
  isPlaying = false;
  /** Simulated seconds per real second. */
  speed = 0.1;
  /** The latest time that the visitor has seen. */
  reachedUs = 0;
  onRefused: (why: string) => void = () => {};
  #seeking: { readonly session: Session; readonly toUs: number } | null = null;
  /** What the visitor did during a seek. */
  #deferred: Action[] = [];
  /** Where the end of the story paused the session. An action there plays on, since the visitor did not ask for a pause. */
  #storyEndUs: number | null = null;
  #playsIfUnfinished = false;

  constructor(link: Link) {
    this.session = new Session(link);
    this.#seeking = { session: this.session, toUs: link.atUs };
  }

  /** Like the constructor, but it plays on from there while the story or a command is unfinished. */
  static resuming(link: Link): Player {
    const player = new Player(link);
    player.#playsIfUnfinished = true;
    return player;
  }

  /** The time that is shown, or that is being sought. */
  get targetUs(): number {
    return this.#seeking?.toUs ?? this.session.nowUs;
  }

  get isSeeking(): boolean {
    return this.#seeking !== null;
  }

  get link(): Link {
    return { ...this.session.link, atUs: this.targetUs };
  }

  seek(us: number): void {
    const toUs = Math.max(0, Math.min(Math.round(us), SESSION_US_MAX));
    const ahead = [this.session, this.#seeking?.session].find(
      (one) => one !== undefined && one.nowUs <= toUs,
    );
    this.#seeking = { session: ahead ?? new Session(this.session.link), toUs };
  }

  act(action: Action): void {
    if (this.#seeking !== null) {
      this.#deferred.push(action);
      return;
    }
    const refusal = this.session.act(action);
    if (refusal !== null) {
      this.onRefused(refusal);
      return;
    }
    this.reachedUs = this.session.nowUs;
    if (this.session.nowUs === this.#storyEndUs) this.isPlaying = true;
  }

  stepForward(): void {
    this.isPlaying = false;
    if (this.#seeking !== null) return;
    const { session } = this;
    const fromUs = session.nowUs;
    while (session.ending === null && session.nowUs < fromUs + STEP_US_MAX) {
      session.advanceTo((Math.floor(session.nowUs / STEP_US) + 1) * STEP_US);
      if (this.#arrivals(fromUs + 1).length > 0) return;
    }
  }

  stepBack(): void {
    this.isPlaying = false;
    const earliestUs = this.targetUs - STEP_US_MAX;
    const ends = this.#arrivals(earliestUs).map((us) => Math.ceil(us / STEP_US) * STEP_US);
    this.seek(Math.max(earliestUs, ...ends.filter((us) => us < this.targetUs)));
  }

  /**
   * @param elapsedMs The real time since the previous tick.
   * @param isOver Says when this slice of work must end.
   */
  tick(elapsedMs: number, isOver: () => boolean): void {
    if (this.#seeking !== null) {
      const { session, toUs } = this.#seeking;
      if (!advance(session, toUs, isOver)) return;
      this.session = session;
      this.#seeking = null;
      if (this.#playsIfUnfinished) this.isPlaying ||= isUnfinished(session);
      this.#playsIfUnfinished = false;
      for (const action of this.#deferred.splice(0)) this.act(action);
    } else if (this.isPlaying) this.#play(Math.min(elapsedMs, TICK_MS_MAX), isOver);
    this.reachedUs = Math.max(this.reachedUs, this.session.nowUs);
  }

  /** Pauses at the end of the story, at the first failure, and at the end of the session. */
  #play(elapsedMs: number, isOver: () => boolean): void {
    const { session } = this;
    const fromUs = session.nowUs;
    const hadFailed = session.verdict().failure !== null;
    advance(session, fromUs + Math.ceil(1000 * elapsedMs * this.speed), isOver);
    const lastStepUs = session.teller.endedUs ?? Number.POSITIVE_INFINITY;
    const isStoryOver = fromUs < lastStepUs + EPILOGUE_US && lastStepUs + EPILOGUE_US <= session.nowUs;
    const isFailing = !hadFailed && session.verdict().failure !== null;
    // A failure is often the story's last step, which is noticed a moment later.
    if (isFailing) session.advanceTo(session.nowUs + SLICE_US);
    if (isStoryOver) this.#storyEndUs = session.nowUs;
    if (isStoryOver || isFailing || session.ending !== null) this.isPlaying = false;
  }

  #arrivals(fromUs: number): number[] {
    const { messages } = this.session.recent(fromUs);
    return messages
      .filter(({ fate, kind }) => fate === 'arrived' && kind !== 'control')
      .map(({ endUs }) => endUs);
  }
}

function isUnfinished({ story, teller, cluster }: Session): boolean {
  return !cluster.prompt.isIdle || (story.steps.length > 0 && teller.endedUs === null);
}

/** Returns false if the slice was over first. */
function advance(session: Session, toUs: number, isOver: () => boolean): boolean {
  for (;;) {
    session.advanceTo(Math.min(toUs, session.nowUs + SLICE_US));
    if (session.nowUs >= toUs || session.ending !== null) return true;
    if (isOver()) return false;
  }
}
