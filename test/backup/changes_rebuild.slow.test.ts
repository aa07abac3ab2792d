/** The simulator's generated commands go to a cluster that splits. Only its events go to another node, which must end up equal. */
import { isDeepStrictEqual } from 'node:util';
import { afterEach, expect, it } from 'vitest';
import type { Family } from '../../sim/database/model/command.ts';
import { Draft, type Records } from '../../sim/database/model/database.ts';
import { execute } from '../../sim/database/model/execute.ts';
import { Generator } from '../../sim/database/model/generator.ts';
import { wireOf } from '../../sim/database/model/request.ts';
import { FAMILIES } from '../../sim/database/model/table.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { setTinySizes } from '../../src/base/sizes.ts';
import { runs } from '../long.ts';
import { ShardRig } from '../shards/rig.ts';
import { ByteClient, ChangesRig, EventCopy } from './changes_rig.ts';

const KEYED = FAMILIES.filter(({ type }) => type !== null);
const PAIRS = KEYED.slice(0, Math.ceil(KEYED.length / 2)).map((family, at) => [
  family,
  KEYED[KEYED.length - 1 - at],
]);
const REQUESTS = 50;
/** Deep trees, chunked strings, packed scripts, and many pieces and batches. */
const TINY = [
  ...['tree-node-bytes', 'tree-inline-value-bytes', 'bitmap-chunk-bytes', 'plain-bitmap-bytes'],
  ...['large-script-writes', 'change-event-members', 'change-batch-events', 'change-step-records'],
];

afterEach(() => setTinySizes([]));

function rebuild(chosen: readonly Family[], seed: number): void {
  const random = new SimRandom(`${chosen[0].name} ${seed}`);
  setTinySizes(TINY.filter(() => random.chance(700)));
  const rig = new ShardRig(1);
  const [client, changes, copy] = [new ByteClient(rig), new ChangesRig(rig), new EventCopy()];
  // The model only lets the generator aim at what exists.
  let records: Records = new Map();
  const nowMs = (): number => Math.floor(rig.machine(1).clock.wallMs());
  const latest = () => new Draft(records, { nowMs, expiredThroughMs: nowMs, revision: () => 1, chosen: [] });
  const without = ['blocks', 'publishes', 'flushes-all'] as const;
  const generator = new Generator({ random, latest, without, chosen });
  const write = (): void => {
    const commands: (readonly string[])[] = [];
    for (let left = REQUESTS; left > 0;) {
      const { database, action } = generator.request('connection');
      if ('watch' in action || 'inert' in action) continue;
      const draft = latest();
      execute({ database, action }, draft, 'one');
      if (draft.changes.size === 0 && random.chance(800)) continue;
      records = draft.records();
      const sent = 'script' in action ? { ...action, verb: 'EVAL' as const } : action;
      commands.push(['SELECT', `${database}`], ...wireOf({ database, action: sent }));
      left--;
    }
    client.ask(commands);
  };
  const compare = (): void => {
    for (;;) {
      const expected = client.dump();
      // What has expired by now is swept meanwhile.
      rig.run(1500);
      copy.catchUpWith(rig);
      copy.apply(changes.take());
      if (!isDeepStrictEqual(client.dump(), expected)) continue;
      expect(copy.dump(), `seed ${seed}`).toEqual(expected);
      return;
    }
  };
  const split = (count: number): void => void client.ask([['SHARD', 'SPLIT', 'INTO', `${count}`]]);

  write();
  if (random.chance(300)) split(2);
  write();
  changes.start({ start: 'snapshot' });
  write();
  compare();
  split(2);
  write();
  compare();
  changes.crash();
  split(4);
  write();
  changes.start();
  write();
  compare();
  rig.expectNoFailure();
}

for (const families of PAIRS)
  it(`the events alone rebuild the keys of ${families.map(({ name }) => name).join(' and ')}`, () => {
    for (let seed = 0; seed < runs(1); seed++) rebuild(families, seed);
  });
