/**
 * The arbitrary of a lab's scenarios. It shrinks with the changes of `sim shrink`, and then each operation with the user's arbitrary.
 *
 * Those changes depend on which earlier ones have failed. fast-check tells that by what it does next: after a candidate that holds it
 * takes another from the same list, and after one that fails it asks for that one's list.
 */
import { Arbitrary, type Random, Value } from 'fast-check';
import type { Changes } from '../database/world/reducer.ts';
import { Command } from '../lab/command.ts';
import { expectFields, LabError } from '../lab/expect.ts';
import { strictJson } from '../lab/json.ts';
import type { LabSource } from '../lab/lab.ts';
import { drawScenario, drawScenarioWith, type LabScenario, type PlannedOperation } from '../lab/scenario.ts';
import { type LabSettings, settingsOf } from '../lab/settings.ts';
import { sizeOf, smallerScenarios } from '../lab/smaller_scenarios.ts';
import { DrawnScenario } from './drawn_scenario.ts';
import type { Scenario } from './scenario.ts';

export interface ScenarioOptions<Op> {
  /** Gives one operation, as JSON. It replaces the lab's `draw`. */
  readonly operations?: Arbitrary<Op>;
  /** The result of `fc.commands`. `perform` gets one command at a time. */
  readonly commands?: Arbitrary<Iterable<Op>>;
}

const SEEDS = 1_000_000_000;
/** Each change is tried with so many sets of latencies. */
const NOISES = 3;
/** So many empty lists in a row mean that there are no commands. */
const EMPTY_LISTS_MAX = 100;
/** Keys an operation's value from the user's arbitrary. A copy of the operation keeps it, and a file does not. */
const DRAWN = Symbol('drawn');

type DrawnOperation = PlannedOperation & { readonly [DRAWN]?: Value<unknown> };

/** @throws RangeError if the lab is invalid. */
export function scenarios<Op>(lab: LabSource<Op>, options: ScenarioOptions<Op> = {}): Arbitrary<Scenario> {
  expectFields('the options of scenarios', options, ['operations', 'commands']);
  const { perform } = settingsOf(lab as LabSource).lab;
  if (options.operations && options.commands)
    throw new LabError('scenarios takes operations or commands, not both');
  if ((options.operations || options.commands) && !perform)
    throw new LabError('operations need a lab with perform');
  return new Scenarios(lab as LabSource, options);
}

class Scenarios extends Arbitrary<Scenario> {
  readonly #lab: LabSource;
  readonly #options: ScenarioOptions<unknown>;

  constructor(lab: LabSource, options: ScenarioOptions<unknown>) {
    super();
    this.#lab = lab;
    this.#options = options;
  }

  generate(random: Random, biasFactor: number | undefined): Value<Scenario> {
    const seed = String(random.nextInt(1, SEEDS));
    return new Value(
      new DrawnScenario(this.#draw(settingsOf(this.#lab), seed, random, biasFactor)),
      undefined,
    );
  }

  canShrinkWithoutContext(value: unknown): value is Scenario {
    return value instanceof DrawnScenario;
  }

  *shrink(value: Scenario, context: unknown): Generator<Value<Scenario>> {
    const drawn = value as DrawnScenario;
    const [{ data }, origin] = [drawn, drawn.origin ?? drawn];
    const earlier = context as Search | undefined;
    // Beside another arbitrary, fast-check may come back to a value that the search has left.
    const search: Search =
      earlier?.last === data ? earlier : { candidates: this.#candidates(data), last: data };
    for (let next = search.candidates.next(true); !next.done; next = search.candidates.next(false)) {
      search.last = next.value;
      yield new Value(new DrawnScenario(next.value, origin), search);
    }
  }

  #draw(settings: LabSettings, seed: string, random: Random, biasFactor: number | undefined): LabScenario {
    const { operations, commands } = this.#options;
    if (commands !== undefined) {
      const all = endless(commands, random);
      return drawScenarioWith(settings, seed, settings.stormMs, () => new Command(all.next().value));
    }
    if (operations === undefined) return drawScenario(settings, seed);
    const drawn = drawScenarioWith(settings, seed, settings.stormMs, () =>
      operations.generate(random, biasFactor),
    );
    return { ...drawn, operations: drawn.operations.map((one) => withValue(one, one.op as Value<unknown>)) };
  }

  /** Gets whether each has failed. */
  *#candidates(start: LabScenario): Generator<LabScenario, void, boolean> {
    let best = start;
    function* follow(changes: Changes<LabScenario>, noises: number): Generator<LabScenario, void, boolean> {
      for (let next = changes.next(false); !next.done;) {
        const changed = { ...best, ...next.value };
        let hasFailed = JSON.stringify(changed) === JSON.stringify(best);
        for (let more = 0; more < noises && !hasFailed; more++) {
          const tried = { ...changed, noise: changed.noise + more };
          hasFailed = yield tried;
          if (hasFailed) best = tried;
        }
        next = changes.next(hasFailed);
      }
    }
    for (let before = Number.POSITIVE_INFINITY; sizeOf(best) < before;) {
      before = sizeOf(best);
      yield* follow(
        // fast-check follows a failure's `path` without running anything, so no change may depend on what a run has done.
        smallerScenarios(
          () => best,
          () => [],
        ),
        NOISES,
      );
      yield* follow(
        this.#simplerOperations(() => best),
        1,
      );
    }
  }

  *#simplerOperations(best: () => LabScenario): Changes<LabScenario> {
    for (let at = 0; at < best().operations.length;) {
      const planned: DrawnOperation = best().operations[at];
      const drawn = planned[DRAWN];
      let isSimpler = false;
      for (const simpler of (drawn && this.#options.operations?.shrink(drawn.value_, drawn.context)) ?? []) {
        const next = withValue(planned, simpler);
        isSimpler =
          JSON.stringify(next) !== JSON.stringify(planned) &&
          (yield { operations: best().operations.with(at, next) });
        if (isSimpler) break;
      }
      if (!isSimpler) at++;
    }
  }
}

interface Search {
  readonly candidates: Generator<LabScenario, void, boolean>;
  last: LabScenario;
}

function withValue(planned: PlannedOperation, value: Value<unknown>): DrawnOperation {
  return { ...planned, op: JSON.parse(strictJson('an operation', value.value)), [DRAWN]: value };
}

function* endless(commands: Arbitrary<Iterable<unknown>>, random: Random): Generator<unknown, never> {
  for (let empty = 0; empty < EMPTY_LISTS_MAX;) {
    const list = [...commands.generate(random, undefined).value];
    empty = list.length === 0 ? empty + 1 : 0;
    yield* list;
  }
  throw new LabError('commands gives only empty lists');
}
