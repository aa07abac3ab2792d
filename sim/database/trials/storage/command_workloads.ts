/** The two workloads of `command_trial.ts`. */
import type { SimRandom } from '../../../env/random.ts';
import { DATABASES } from '../../model/command.ts';
import type { Draft } from '../../model/database.ts';
import { Generator } from '../../model/generator.ts';
import type { Request } from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import { FAMILIES } from '../../model/table.ts';

const TTL_MS_MAX = 60;

export interface Workload {
  readonly keys: readonly string[];
  /** The most requests in one round. */
  readonly batchMax: number;
  draw(): Request;
}

export function commandWorkload(random: SimRandom, latest: () => Draft): Workload {
  // Vectors need the indexes of a node.
  const families = FAMILIES.filter(({ name }) => !['vector', 'document', 'search'].includes(name));
  const generator = new Generator({ random, latest, families, without: ['publishes'] });
  return { keys: generator.keys, batchMax: 40, draw: () => generator.request('store') };
}

export function timeWorkload(random: SimRandom): Workload {
  const keys = Array.from({ length: random.pick([3, 10, 400]) }, (_none, at) => `k${at}`);
  let writes = 0;
  const action = (): Request['action'] => {
    const [key, value] = [random.pick(keys), `${++writes}`.padEnd(random.pick([0, 60]), '_')];
    const draw = random.below(1000);
    if (draw < 150) {
      const change: Words =
        draw < 40 ? ['PERSIST', key] : ['PEXPIRE', key, `${random.between(1, 4 * TTL_MS_MAX)}`];
      return random.chance(700) ? change : { guards: [], success: [change, ['GET', key]], failure: [] };
    }
    if (draw < 500)
      return [
        'SET',
        key,
        value,
        ...(random.chance(300) ? ['NX'] : []),
        'PX',
        `${random.between(1, TTL_MS_MAX)}`,
      ];
    if (draw < 590) return draw < 580 ? ['DEL', key] : ['DEL', ...keys];
    if (draw < 620) return [draw < 600 ? 'FLUSHALL' : 'FLUSHDB'];
    return ['SET', key, value];
  };
  return { keys, batchMax: 8, draw: () => ({ database: random.pick(DATABASES), action: action() }) };
}
