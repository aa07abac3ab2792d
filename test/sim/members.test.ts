/** Membership changes in the world: which ones the atlas allows, and how scenarios replay them. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { drawOptions } from '../../sim/database/world/draw_options.ts';
import { Atlas } from '../../sim/database/world/faults/atlas.ts';
import { recordSeed, runScenario } from '../../sim/database/world/run.ts';
import { encodeScenario, parseScenario, type Scenario } from '../../sim/database/world/scenario.ts';
import { withoutNode } from '../../sim/database/world/shrink.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { runs } from '../long.ts';

const STORM_MS = 6000;

/** A cluster in which requested changes take effect late, or never. */
class Group {
  /** The committed state. */
  readonly voters: Set<number>;
  readonly asked = new Set<number>();

  constructor(founders: number) {
    this.voters = new Set(Array.from({ length: founders }, (_none, at) => at + 1));
  }

  get certain(): number[] {
    return [...this.voters].filter((id) => !this.asked.has(id));
  }
}

describe('the limit on damaged machines under membership changes', () => {
  it('keeps a majority undamaged, whichever removals take effect', async () => {
    const step = fc.record({
      what: fc.constantFrom('ask', 'happen', 'join'),
      which: fc.nat(20),
    });
    let removals = 0;
    let admitted = 0;
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 5 }),
        fc.string(),
        fc.array(step, { maxLength: 30 }),
        (founders, seed, steps) => {
          const random = new SimRandom(seed);
          const atlas = new Atlas({
            machines: founders,
            spares: 5,
            mode: 'recoverable',
            random,
            filesOf: () => [],
          });
          const group = new Group(founders);
          let lastId = founders;
          for (const { what, which } of steps) {
            const all = [...group.voters];
            const id = all[which % all.length];
            if (what === 'join' && lastId < founders + 5) {
              group.voters.add(++lastId);
              atlas.admit(lastId, group.certain, [...group.voters]);
              if (atlas.allows(lastId, 'rot')) admitted++;
            } else if (what === 'ask' && atlas.allowsRemoval(id, group.certain, all)) {
              group.asked.add(id);
              removals++;
            } else if (what === 'happen' && group.asked.has(id)) {
              group.voters.delete(id);
              group.asked.delete(id);
            }
            // Any requested change may take effect now, or never.
            const open = [...group.asked];
            for (let set = 0; set < 1 << open.length; set++) {
              const left = [...group.voters].filter((one) => {
                const at = open.indexOf(one);
                return at < 0 || ((set >> at) & 1) === 0;
              });
              const sound = left.filter((one) => !atlas.allows(one, 'rot'));
              expect(2 * sound.length).toBeGreaterThan(left.length);
            }
          }
        },
      ),
      { numRuns: runs(500) },
    );
    expect(removals).toBeGreaterThan(100);
    expect(admitted).toBeGreaterThan(20);
  });
});

/** Finds the first seed with membership changes. */
function seedOf(fits: (scenario: Scenario) => boolean): {
  readonly scenario: Scenario;
  readonly hash: string;
} {
  for (let seed = 1; ; seed++) {
    const { spares } = drawOptions(new SimRandom(`${seed}`).fork('options'));
    if (spares === 0) continue;
    const { scenario, result } = recordSeed(`${seed}`, STORM_MS);
    expect(result.failure).toBeNull();
    if (fits(scenario) && result.marks.includes('a node that was added to a world votes'))
      return { scenario, hash: result.hash };
  }
}

describe('a scenario with membership changes', () => {
  const { scenario } = seedOf(({ strokes }) =>
    strokes.some((fault) => fault.kind === 'member' && fault.change === 'remove'),
  );

  it('replays as it was recorded, also after saving and parsing', () => {
    const again = runScenario(parseScenario(encodeScenario(scenario)));
    expect(again.failure).toBeNull();
    expect(again.marks).toContain('a node that was added to a world votes');
    expect(again.hash).toBe(runScenario(scenario).hash);
  });

  it('passes with any subset of its events, and without any one node', async () => {
    await fc.assert(
      fc.property(fc.iterator(fc.boolean()), (draws) => {
        const keep = (): boolean => draws.next().value === true;
        const { strokes, batches } = scenario;
        const part = { ...scenario, strokes: strokes.filter(keep), batches: batches.filter(keep) };
        expect(runScenario(part).failure).toBeNull();
      }),
      { numRuns: runs(3) },
    );
    const { nodes, spares } = scenario.options;
    for (let node = 1; node <= nodes + spares; node++) {
      const smaller = withoutNode(scenario, node);
      expect(smaller.options.nodes + smaller.options.spares).toBe(nodes + spares - 1);
      for (const fault of smaller.strokes) {
        if (fault.kind === 'member') expect(fault.subject).toBeLessThan(nodes + spares);
      }
    }
    expect(runScenario(withoutNode(scenario, nodes + spares)).failure).toBeNull();
    expect(runScenario(withoutNode(scenario, 1)).failure).toBeNull();
  });
});
