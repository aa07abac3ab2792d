import { expect, it } from 'vitest';
import { Draft } from '../../../sim/database/model/database.ts';
import { isAllowed } from '../../../sim/database/model/execute.ts';
import { Generator } from '../../../sim/database/model/generator.ts';
import { commandsIn } from '../../../sim/database/model/request.ts';
import { loginOf, Rights } from '../../../sim/database/model/rights.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { runs } from '../../long.ts';
import { ShardRig } from '../../shards/rig.ts';

const MOMENT = { nowMs: () => 1e12, expiredThroughMs: () => 1e12, revision: () => 1, chosen: [] };
const USERS = [['%R~*'], ['%W~*'], ['%R~*[0-2]', '%W~*[02]'], ['%W~*[0-2]', '%R~*[02]']];

it('the model and ACL DRYRUN agree on who may send each command', () => {
  const client = new ShardRig(1).client();
  const names = USERS.map((rules) => {
    const [create] = loginOf(rules);
    expect(client.ask([...create])).toBe('OK');
    return create[2];
  });
  client.ask('SELECT 1');
  const differences = new Map<string, string>();
  for (let seed = 0; seed < runs(25); seed++) {
    const latest = () => new Draft(new Map(), MOMENT);
    const generator = new Generator({ random: new SimRandom(`${seed}`), latest, without: [] });
    const requests = Array.from({ length: 200 }, () => generator.request('connection'));
    const commands = requests.flatMap(({ database, action }) => (database === 1 ? commandsIn(action) : []));
    const asked = commands
      .filter((words) => words.every((word) => /^[ -~]*$/.test(word)) && !/^(MOVE|COPY)$/.test(words[0]))
      .map((words, at) => ({ words, user: at % USERS.length }));
    const answers = client.pipeline(
      ...asked.map(({ words, user }) => ['ACL', 'DRYRUN', names[user], ...words]),
    );
    for (const [at, { words, user }] of asked.entries())
      if ((answers[at] === 'OK') !== isAllowed(words, Rights.of(USERS[user])))
        differences.set(words[0], `${USERS[user]}: ${words.join(' ')}: ${answers[at]}`);
  }
  expect([...differences.values()]).toEqual([]);
});
