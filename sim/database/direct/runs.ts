/** Plays direct runs, drawn or given, and shrinks those that fail. */
import { toError } from '../../../src/base/errors.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Action, commandsIn, keysIn } from '../model/request.ts';
import { parse } from '../model/table.ts';
import type { Mark } from '../trials/trial.ts';
import { drawSetup, drawSteps } from './draws.ts';
import { Player } from './player.ts';
import { describeStep, type Run, type Setup, type Step } from './steps.ts';
import type { MakeWorkload } from './workloads.ts';

/** Its steps end with the one that has failed. */
export interface Played extends Run {
  readonly failure: string | null;
  /** How many commands' replies were compared with the model. */
  readonly checked: number;
}

/** Shrinking stops after it has played so many steps, which takes some seconds. */
const SHRINKING_STEPS_MAX = 15_000;
/** The start and the end of a run take as long as so many steps. */
const STEPS_PER_START = 10;
const LABELS_MAX = 12;
const NO_MARK: Mark = () => {};

/** Draws and plays steps until about so many commands are checked. */
export function playDrawn(
  random: SimRandom,
  makeWorkload: MakeWorkload,
  commands: number,
  mark = NO_MARK,
): Played {
  return play(drawSetup(random), mark, function* (player) {
    for (const step of drawSteps(random, makeWorkload(random, player.referee.latest), player.referee)) {
      if (player.checked >= commands) return;
      yield step;
    }
  });
}

export function playRun({ setup, steps }: Run): Played {
  return play(setup, NO_MARK, () => steps);
}

function play(setup: Setup, mark: Mark, stepsFor: (player: Player) => Iterable<Step>): Played {
  const steps: Step[] = [];
  try {
    using player = new Player(setup, mark);
    for (const step of stepsFor(player)) {
      steps.push(step);
      player.play(step);
      if (player.failure !== null) break;
    }
    player.end();
    return { setup, steps, failure: player.failure, checked: player.checked };
  } catch (error) {
    return { setup, steps, failure: toError(error).stack ?? String(error), checked: 0 };
  }
}

/** Runs that are simpler, the much simpler ones first. */
export function* simplerRuns({ setup, steps }: Run): Iterable<Run> {
  // Requests name points in time, so the waits go last.
  const without = (isLeftOut: (step: Step, at: number) => boolean): Run[] => {
    const kept = steps.filter(
      (step, at) => step.is === 'wait' || at === steps.length - 1 || !isLeftOut(step, at),
    );
    return kept.length < steps.length ? [{ setup, steps: kept }] : [];
  };
  const labels = steps.map(labelsOf);
  const byLabel = Map.groupBy(labels.flat(), (label) => label);
  for (const [label] of [...byLabel]
    .sort(([, one], [, other]) => other.length - one.length)
    .slice(0, LABELS_MAX))
    yield* without((_step, at) => labels[at].includes(label));
  for (let part = Math.ceil(steps.length / 2); part > 1; part = Math.ceil(part / 2))
    for (let end = steps.length; end > 0; end -= part)
      yield* without((_step, at) => at >= end - part && at < end);
  for (let at = steps.length - 1; at >= 0; at--) yield { setup, steps: steps.toSpliced(at, 1) };
  const { tinySizes } = setup;
  for (let part = tinySizes.length; part >= 1; part = Math.floor(part / 2))
    for (let at = 0; at < tinySizes.length; at += part)
      yield { setup: { ...setup, tinySizes: tinySizes.toSpliced(at, part) }, steps };
  for (const [at, step] of steps.entries())
    for (const simpler of simplerSteps(step)) yield { setup, steps: steps.with(at, simpler) };
}

/** Steps with the same label are left out together: those of one sort, all reads, and the requests of one key. */
function labelsOf(step: Step): string[] {
  if (step.is !== 'request') return [step.is];
  const { action } = step.request;
  const isRead = commandsIn(action).every((words) => parse(words).row.access === 'read');
  return isRead ? ['read'] : keysIn(action).map((key) => `key ${key}`);
}

function* simplerSteps(step: Step): Iterable<Step> {
  if (step.is !== 'request') return;
  const { is, request, ...manner } = step;
  if (Object.keys(manner).length > 0) yield { is, request };
  for (const action of simplerActions(request.action)) yield { ...step, request: { ...request, action } };
}

function simplerActions(action: Action): Action[] {
  const shorter = <T>(list: readonly T[]): T[][] =>
    list.length < 2 ? [] : list.map((_one, at) => list.toSpliced(at, 1));
  if ('multi' in action) return shorter(action.multi).map((multi) => ({ multi }));
  if ('script' in action) return shorter(action.script).map((script) => ({ ...action, script }));
  return 'guards' in action ? shorter(action.success).map((success) => ({ ...action, success })) : [];
}

/** Takes the first simpler run that still fails, again and again. */
export function shrink(failed: Played): Played {
  let [best, playedSteps] = [failed, 0];
  // After a success it goes on at the same position, since the runs before it would mostly pass again.
  for (let position = 0, hasShrunk = false; playedSteps < SHRINKING_STEPS_MAX;) {
    const [run] = Iterator.from(simplerRuns(best)).drop(position);
    if (run === undefined) {
      if (!hasShrunk) break;
      [position, hasShrunk] = [0, false];
      continue;
    }
    const played = playRun(run);
    playedSteps += played.steps.length + STEPS_PER_START;
    if (played.failure === null) position++;
    else [best, hasShrunk] = [played, true];
  }
  return best;
}

export function describeFailure({ setup, steps, failure }: Played): string {
  const lines = steps.map((step, at) => `${at + 1}. ${describeStep(step)}`);
  return [failure, `setup: ${JSON.stringify(setup)}`, ...lines].join('\n');
}
