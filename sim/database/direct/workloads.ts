/** Where the requests of a direct run come from. */
import type { SimRandom } from '../../env/random.ts';
import { DATABASES } from '../model/command.ts';
import type { Draft } from '../model/database.ts';
import { Generator } from '../model/generator.ts';
import { drawProgram } from '../model/lua_programs.ts';
import { drawMistake, withLongKey } from '../model/mistakes.ts';
import { isWords, type Request } from '../model/request.ts';
import type { Words } from '../model/syntax.ts';
import { FAMILIES } from '../model/table.ts';

/** Draws the next few requests. `isWatching`: the next MULTI is conditional. */
export type Workload = (isWatching: boolean) => Request[];

export type MakeWorkload = (random: SimRandom, latest: () => Draft) => Workload;

const WITH_KEYS = FAMILIES.filter(({ type }) => type !== null);
const OTHER_FAMILY_PERMILLE = 300;
const MISTAKE_PERMILLE = 40;
const TTL_MS_MAX = 60;
const LONG_VALUE_BYTES = 2000;

/** The generator's requests. @param names One of these families takes part, or any if they have no keys of their own. */
export function commandsOf(names: readonly string[]): MakeWorkload {
  const unknown = names.find((name) => !FAMILIES.some((family) => family.name === name));
  if (unknown !== undefined) throw new Error(`the model has no family '${unknown}'`);
  const aimed = names.flatMap((name) => WITH_KEYS.filter((family) => family.name === name));
  return (random, latest) => {
    const chosen = [random.pick(aimed.length > 0 ? aimed : WITH_KEYS)];
    if (random.chance(OTHER_FAMILY_PERMILLE)) chosen.push(random.pick(WITH_KEYS));
    const generator = new Generator({ random, latest, chosen, focus: chosen[0], without: ['publishes'] });
    const [rules, userPermille] = [generator.user(), random.pick([0, 0, 0, 300])];
    const sessionPermille = random.pick([0, 0, 500]);
    const [readsPermille, programPermille] = [random.pick([0, 300, 600]), random.pick([0, 0, 0, 60])];
    return (isWatching) => {
      if (random.chance(programPermille)) return [{ database: DATABASES[0], action: drawProgram(random) }];
      const request = generator.request(
        random.chance(sessionPermille) ? 'session' : 'connection',
        isWatching && random.chance(300),
        !isWatching && random.chance(userPermille) ? rules : undefined,
      );
      const { database, action } = request;
      if ('watch' in action) return [{ database, action }];
      if (!random.chance(MISTAKE_PERMILLE)) {
        const reads = random.chance(readsPermille) ? generator.focusedReads() : [];
        return [request, ...generator.inspection(), ...reads];
      }
      const mistake =
        (isWords(action) && random.chance(300) && withLongKey(action, random)) ||
        drawMistake(random, chosen[0].name);
      return [{ database, action: { inert: [mistake], answer: null } }];
    };
  };
}

/** Up to 400 expiring keys in two databases, which are sometimes dropped. */
export function expiringKeys(random: SimRandom): Workload {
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
    if (draw < 610) return [draw < 597 ? 'FLUSHALL' : 'FLUSHDB'];
    // Such a hash has a record of its own, so a flush leaves its key to the sweep.
    return draw < 700 ? ['HSET', key, 'field', value.padEnd(LONG_VALUE_BYTES, '_')] : ['SET', key, value];
  };
  return () => {
    const database = random.pick(DATABASES);
    if (random.chance(200)) return [{ database, action: ['EXISTS', random.pick(keys)] }];
    return [{ database, action: action(), ...(random.chance(300) && { isOnce: true }) }];
  };
}
