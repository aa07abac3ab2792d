import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, it } from 'vitest';
import { PROFILES } from '../../sim/database/world/profiles/all.ts';
import { recordSeed, runScenario, runSeed } from '../../sim/database/world/run.ts';
import { encodeScenario, parseScenario } from '../../sim/database/world/scenario.ts';
import { IS_LONG } from '../long.ts';

/** The coverage marks that each profile exists to reach. Those that need many seeds are left to the long run's campaign. */
const MARKS: Readonly<Record<string, readonly string[]>> = {
  membership: ['a joint configuration is entered', 'a learner has caught up and is promoted'],
  'table-repair': [
    'a damaged table is put aside',
    'a damaged table is repaired',
    'a whole state is fetched in place of a damaged one',
    'an entry depends on what is damaged',
    'a leader hands over because of damage',
    'a read that meets damage is handed on',
    'a peer refuses to serve a range',
  ],
  'paused-leader': ['a link doubts its peer', 'a write is lost with its leader'],
  'catch-up': ['a snapshot is installed'],
  flood: ['a write waits for credit', 'a connection waits for a permit'],
  undo: ['the keys after an undo are compared with the model'],
  shards: [
    'a shard is forked from its parent',
    'a node creates an empty replica of a shard',
    'a node removes its replica of a shard',
    'a request waits for a lock',
    'a home aborts an abandoned transaction',
    'a tick deletes keys of another shard',
    'an idle shard sleeps',
  ],
  drivers: ["a driver's wait gets an element", "a driver's subscription has a gap"],
  'driver-shards': ['a shard is forked from its parent', 'a request waits for a lock'],
  collections: ['a member tree has three levels', 'a stale read waits for what it must see'],
  'collection-shards': ['a tick deletes keys of another shard', 'a request waits for a lock'],
  'two-regions': [
    'a switch begins in the storm',
    'a lost primary serves nothing from its start on',
    "a follower shows a successor's moment",
    'a standby is locked out',
    'keys expire at a standby without its primary',
  ],
};
const SEEDS_MAX = 80;
/** The long run replays all. */
const REPLAYED = 'membership';

/** One seed of it costs as much as a dozen other profiles. */
const DEAR = 'flood';

describe.each(PROFILES.filter((one) => IS_LONG || one.name !== DEAR))(
  'the profile $name',
  ({ name, stormMs }) => {
    let first: ReturnType<typeof recordSeed>;
    beforeAll(() => {
      first = recordSeed(`1/${name}`, 20_000);
    });

    it('passes all checks', () => {
      expect(first.result.failure).toBeNull();
    });

    if (IS_LONG && name in MARKS)
      it('reaches its coverage marks', () => {
        const missing = new Set(MARKS[name]);
        for (let seed = 1; missing.size > 0 && seed <= SEEDS_MAX; seed++) {
          const { failure, marks } = seed === 1 ? first.result : runSeed(`${seed}/${name}`, { stormMs });
          expect(failure, `seed ${seed}/${name}`).toBeNull();
          for (const mark of marks) missing.delete(mark);
        }
        expect([...missing]).toEqual([]);
      });

    if (IS_LONG || name === REPLAYED)
      it('can be saved as a scenario and replayed from it', () => {
        const scenario = parseScenario(encodeScenario(first.scenario));
        expect(scenario).toMatchObject({ stormMs, options: { profile: name } });
        expect(runScenario(scenario).failure).toBeNull();
      });
  },
);

it('a scenario with an unknown profile is refused', () => {
  const file = new URL('scenarios/reads_of_a_follower_ask_the_leader.json', import.meta.url);
  const text = readFileSync(file, 'utf8').replace('"options": {', '"options": { "profile": "backup",');
  expect(() => parseScenario(text)).toThrow('there is no profile "backup": `options.profile` is one of');
});
