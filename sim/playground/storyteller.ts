/**
 * Plays a story, and marks a step as done once the cluster's state shows it. It performs a step's action only if the visitor
 * has not done so already. If the visitor has made a step impossible, the story ends and says why.
 */
import type { Cluster } from './cluster.ts';
import { type Cast, OPENING_US, type Step, type Story } from './stories.ts';
import { lastingFaults, repairObstacle } from './troubles.ts';

/** No step takes this long in a healthy cluster. A story then gives up, unless a lasting fault explains the delay. */
const STEP_US_MAX = 6_000_000;
/** A story that has waited for this long names the faults in its way. */
const WAIT_US = 300_000;
/** The script acts again after this time, if its action has had no effect. */
const RETRY_US = 1_000_000;
const OTHER_COURSE = 'Your actions have changed the course, so the next step does not come.';

export class Storyteller {
  /** The time of each step that has happened. */
  readonly stepTimesUs: number[] = [];
  /** The sentence of each step, which for one that has happened tells how. */
  readonly texts: string[];
  /** When the last step happened, or the story took another turn. */
  endedUs: number | null = null;
  readonly #story: Story;
  readonly #cluster: Cluster;
  #cast: Cast | null = null;
  #turn: string | null = null;
  #actedUs = Number.NEGATIVE_INFINITY;
  /** When a fault was last in the way. */
  #hinderedUs = 0;

  constructor(story: Story, cluster: Cluster) {
    this.#story = story;
    this.#cluster = cluster;
    this.texts = story.steps.map(({ text }) => text);
  }

  /** Why the story waits or has ended early, or null. */
  get remark(): string | null {
    const step = this.#next;
    if (step === undefined) return this.#turn;
    const obstacles = this.#obstacles();
    const isLate = this.#nowUs >= this.#dueUs(step) + WAIT_US;
    return isLate && obstacles.length > 0 ? `The story waits: ${obstacles.join(', and ')}.` : null;
  }

  /** Ticks the steps that have happened. Call it around each action too, since the next action may undo it at once. */
  observe(): void {
    const cluster = this.#cluster;
    for (let step = this.#next; step !== undefined; step = this.#next) {
      const cast = this.#cast;
      if (cast === null) break;
      cast.node = step.subject?.(cluster, cast) ?? cast.node;
      if (!step.hasHappened(cluster, cast)) {
        const turn = step.turn?.(cluster, cast) ?? null;
        if (turn !== null) this.#end(turn);
        break;
      }
      this.texts[this.stepTimesUs.length] = step.outcome?.(cluster, cast) ?? step.text;
      this.stepTimesUs.push(this.#nowUs);
      this.#actedUs = Number.NEGATIVE_INFINITY;
      cast.previousUs = this.#nowUs;
      if (this.stepTimesUs.length === 1) {
        cast.beganUs = this.#nowUs;
        cast.lastIndex = cluster.lastIndex(cast.leader);
      }
      if (this.stepTimesUs.length === this.#story.steps.length) this.#end(null);
    }
    if (this.stepTimesUs.length === 0) this.#cast = castOf(cluster);
  }

  /** Call it every few milliseconds. It lets the script act if its step is due. */
  tick(): void {
    this.observe();
    const step = this.#next;
    const nowUs = this.#nowUs;
    if (step === undefined || nowUs < this.#dueUs(step)) return;
    const isHindered = this.#obstacles().length > 0;
    if (isHindered) this.#hinderedUs = nowUs;
    if (nowUs > Math.max(this.#dueUs(step), this.#hinderedUs) + STEP_US_MAX) {
      this.#end(OTHER_COURSE);
      return;
    }
    if (this.#cast === null || nowUs < this.#actedUs + RETRY_US) return;
    // One more fault in a cluster that is already hurt would tell another story.
    const mayHurt = !isHindered && this.#cluster.isSettled(this.#absent);
    const action = step.always ?? (mayHurt ? step.act : undefined);
    if (action === undefined) return;
    this.#cluster.apply(action(this.#cast, this.#cluster.leader() ?? this.#cast.leader));
    this.#actedUs = nowUs;
    this.observe();
  }

  get #nowUs(): number {
    return this.#cluster.world.scheduler.nowUs;
  }

  get #next(): Step | undefined {
    return this.endedUs === null ? this.#story.steps[this.stepTimesUs.length] : undefined;
  }

  /** The node that the story itself has put out of action for the next step. */
  get #absent(): number | null {
    return this.#next?.isWithoutNode ? (this.#cast?.node ?? null) : null;
  }

  #dueUs(step: Step): number {
    return Math.max(this.stepTimesUs.at(-1) ?? 0, OPENING_US) + 1000 * (step.afterMs ?? 0);
  }

  #obstacles(): string[] {
    const faults = lastingFaults(this.#cluster, this.#absent);
    return repairObstacle(this.#cluster) === null ? faults : [...faults, 'a table cannot be repaired'];
  }

  #end(turn: string | null): void {
    this.endedUs = this.#nowUs;
    this.#turn = turn;
  }
}

function castOf(cluster: Cluster): Cast | null {
  const leader = cluster.leader();
  const node = cluster.members().findLast((id) => id !== leader);
  if (leader === null || node === undefined) return null;
  return { leader, node, term: cluster.highestTerm(), lastIndex: 0, beganUs: 0, previousUs: 0 };
}
