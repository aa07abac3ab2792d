/** Puts the commands of a request into a transaction or a script, where they take other paths. */
import type { SimRandom } from '../../../env/random.ts';
import type { Trait } from '../../model/command.ts';
import type { Request } from '../../model/request.ts';
import { commandsIn, hasTrait, type Script } from '../../model/request.ts';
import { readsFromNow } from '../run/sendable.ts';

export function rewrapped(request: Request, random: SimRandom): Request {
  const { database, action, rules } = request;
  const commands = commandsIn(action);
  const obstacles: readonly Trait[] = ['alone', 'newly-nested', 'random', 'only-in-script', 'not-in-script'];
  if (commands.length === 0 || obstacles.some((trait) => hasTrait(action, trait)) || readsFromNow(request))
    return request;
  const script: Script = {
    script: commands,
    verb: random.pick(['EVAL', 'EVALSHA']),
    ...(random.chance(400) && { declares: random.below(2) }),
    through: random.pick(['call', 'pcall']),
    ending: random.pick(['return', 'return', 'raise']),
  };
  return { database, action: random.pick([script, { multi: commands }]), ...(rules && { rules }) };
}
