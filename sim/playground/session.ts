/**
 * A visit to the playground, without a DOM: the page and `sim play` both run this. A session only moves forward. To go back,
 * make a new one from the link and advance it, which gives the same run bit for bit.
 *
 * The state at a time does not depend on the steps in which it was reached: all events due by then have run, and each action
 * ran after the events due by its own time.
 */
import { toError } from '../../src/base/errors.ts';
import { setTinySizes } from '../../src/base/sizes.ts';
import { repeat } from '../database/world/profiles/profile.ts';
import type { Failure } from '../database/world/result.ts';
import type { Lane, RunRecord } from '../report/record.ts';
import type { Action, TimedAction } from './actions.ts';
import { Cluster } from './cluster.ts';
import { keepLanes } from './keep_lanes.ts';
import { ACTIONS_MAX, EVENTS_MAX, LINK_CHARACTERS_MAX, SESSION_US_MAX } from './limits.ts';
import { formatLink, type Link } from './link.ts';
import { switchBug } from './planted_bug.ts';
import { STORIES, type Story } from './stories.ts';
import { Storyteller } from './storyteller.ts';
import { repairObstacle } from './troubles.ts';
import { VISITOR } from './world_options.ts';

export type Recent = Omit<RunRecord, 'format' | 'header'>;

export interface Verdict {
  /** Null if every check holds. */
  readonly failure: Failure | null;
  readonly operations: number;
  readonly uncheckedKeys: readonly string[];
}

const STORY_TICK_MS = 5;
/** Leaves room for the time to get more digits. */
const LINK_SLACK_CHARACTERS = 16;

export class Session {
  readonly cluster: Cluster;
  readonly story: Story;
  readonly teller: Storyteller;
  readonly #start: Link;
  #actions: readonly TimedAction[];
  #applied = 0;

  /** Starts at time 0. */
  constructor(link: Link) {
    this.#start = link;
    this.#actions = link.actions;
    this.story = STORIES[link.story];
    this.cluster = new Cluster(link.seed, link.bug);
    this.teller = new Storyteller(this.story, this.cluster);
    repeat(this.cluster.world, STORY_TICK_MS, () => this.teller.tick());
  }

  get nowUs(): number {
    return this.cluster.world.scheduler.nowUs;
  }

  get hash(): string {
    return this.cluster.world.trace.hash();
  }

  get link(): Link {
    return { ...this.#start, atUs: this.nowUs, actions: this.#actions };
  }

  /** Why time cannot go on, or null. */
  get ending(): string | null {
    const { world } = this.cluster;
    if (world.failed) return 'a check has failed';
    if (world.trace.count >= EVENTS_MAX)
      return `a session ends after ${EVENTS_MAX.toLocaleString('en')} events`;
    return this.nowUs >= SESSION_US_MAX
      ? `a session ends after ${SESSION_US_MAX / 1e6} simulated seconds`
      : null;
  }

  /** What the visitor should know now: why a table stays damaged, or why the story does not go on. */
  get remark(): string | null {
    return repairObstacle(this.cluster) ?? this.teller.remark;
  }

  /** Runs until this time, or until the session ends. */
  advanceTo(us: number): void {
    const endUs = Math.min(us, SESSION_US_MAX);
    for (; this.#applied < this.#actions.length; this.#applied++) {
      const action = this.#actions[this.#applied];
      if (action.atUs > endUs || !this.#runUntil(action.atUs)) break;
      this.teller.observe();
      this.cluster.apply(action);
      this.teller.observe();
    }
    this.#runUntil(endUs);
  }

  /**
   * Acts now. Actions that lay in the future are dropped.
   * @returns Why the action was refused, or null.
   */
  act(action: Action): string | null {
    if (this.ending !== null) return this.ending;
    const actions = [...this.#actions.slice(0, this.#applied), { atUs: this.nowUs, ...action }];
    if (actions.length > ACTIONS_MAX) return `a session has at most ${ACTIONS_MAX} actions`;
    if (formatLink({ ...this.link, actions }).length > LINK_CHARACTERS_MAX - LINK_SLACK_CHARACTERS)
      return `a link has at most ${LINK_CHARACTERS_MAX.toLocaleString('en')} characters`;
    this.#actions = actions;
    this.advanceTo(this.nowUs);
    return null;
  }

  verdict(): Verdict {
    const { world, checker, recorder } = this.cluster;
    const violation = checker.violation();
    if (violation !== null) recorder.onOffending(violation.operations);
    const failure = violation ?? world.failure;
    return { failure, operations: checker.history.count, uncheckedKeys: checker.uncheckedKeys() };
  }

  /** The record from `fromUs` until now. */
  recent(fromUs: number): Recent {
    const { recorder, checker } = this.cluster;
    const recent = recorder.since(fromUs, checker.history.operations());
    return { ...recent, lanes: recent.lanes.map(nameVisitor) };
  }

  /**
   * The record for a report. The session must not go on afterwards.
   * @param replay The command that replays it.
   */
  finish(commit: string | null, replay: string): RunRecord {
    const { world, recorder, checker } = this.cluster;
    const { failure, operations } = this.verdict();
    const record = recorder.finish({
      seed: this.#start.seed,
      commit,
      replay,
      check: failure?.check ?? null,
      message: failure?.message ?? null,
      hash: this.hash,
      figures: { events: world.trace.count, operations, actions: this.#applied },
      options: world.options,
      operations: checker.history.operations(),
    });
    const spans = record.spans.filter(({ kind }) => kind !== 'phase');
    const nodes = this.cluster.nodes();
    const hasTyped = this.cluster.prompt.exchanges.length > 0;
    return keepLanes({ ...record, spans, lanes: record.lanes.map(nameVisitor) }, ({ kind, number }) =>
      kind === 'node' ? nodes.includes(number) : number !== VISITOR || hasTyped,
    );
  }

  /** Returns false if the session ended before this time. */
  #runUntil(us: number): boolean {
    const { world } = this.cluster;
    setTinySizes(world.options.tinySizes);
    switchBug(this.#start.bug);
    try {
      while (!world.failed && world.trace.count < EVENTS_MAX) if (!world.scheduler.stepUntil(us)) return true;
    } catch (error) {
      world.fail('panic', toError(error).message);
    } finally {
      setTinySizes([]);
      switchBug(null);
    }
    return false;
  }
}

function nameVisitor(lane: Lane): Lane {
  return lane.kind === 'client' && lane.number === VISITOR ? { ...lane, name: 'you' } : lane;
}
