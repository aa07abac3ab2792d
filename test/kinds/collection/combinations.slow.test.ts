import { afterEach, expect, it } from 'vitest';
import { problemOfRecords } from '../../../sim/database/world/audit/records.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { loneMachine } from '../lone_machine.ts';

const SCORES = ['0', '-0', '1', '1', '0.1', '-0.3', '1e308', 'inf', '-inf'];

afterEach(() => setTinySizes([]));

it.each([[[]], [['tree-node-bytes']], [['tree-node-bytes', 'tree-inline-value-bytes']]])(
  'sets combine alike during an upgrade and after it, with tiny sizes of %j',
  (tiny) => {
    setTinySizes(tiny);
    const random = new SimRandom('combinations');
    const { run, store } = loneMachine();
    for (const [at, length] of [1, 20, 20, 150].entries()) {
      const draw = () => Array.from({ length }, () => `m${random.below(2 * length)}`);
      run(`SADD s${at} ${draw().join(' ')}`);
      run(
        `ZADD z${at} ${draw()
          .map((member) => `${random.pick(SCORES)} ${member}`)
          .join(' ')}`,
      );
    }
    for (let round = 0; round < 30; round++) {
      const operator = random.pick(['UNION', 'UNION', 'INTER', 'DIFF']);
      const count = random.pick([1, 2, 3, 4, 16, 17]);
      const each = (draw: () => string): string => Array.from({ length: count }, draw).join(' ');
      const names = (kinds: string[]): string => each(() => `${random.pick(kinds)}${random.below(5)}`);
      const weighed = ` WEIGHTS ${each(() => random.pick(SCORES))} AGGREGATE ${random.pick(['SUM', 'MIN', 'MAX'])}`;
      const inputs = `${count} ${names(['s', 'z', 'z'])}${operator === 'DIFF' ? '' : weighed}`;
      const lines = [
        `Z${operator} ${inputs} WITHSCORES`,
        `Z${operator}STORE scored ${inputs}`,
        `S${operator}STORE plain ${names(['s'])}`,
      ];
      const [during, after] = [20, PEER_REVISION].map((revision) => {
        const reads = ['ZRANGE scored 0 -1 WITHSCORES', 'ZSCAN scored 0 COUNT 1000', 'SMEMBERS plain'];
        return JSON.stringify(
          [...lines, ...reads].map((line) => run(line, revision)),
          plain,
        );
      });
      expect(after, lines.join('; ')).toBe(during);
    }
    expect(problemOfRecords(store)).toBeNull();
  },
);

function plain(_name: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return value.join();
  if (Object.is(value, -0)) return '-0';
  return typeof value === 'number' ? `${value}` : value;
}
