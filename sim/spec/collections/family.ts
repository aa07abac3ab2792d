/** A few keys that only meet each other in requests, so their history can be checked alone. Most of their commands are of one kind. */
import type { SimRandom } from '../../env/random.ts';
import { ArgumentSource, type Command, type Commands } from './arguments.ts';
import { HASHES } from './hashes.ts';
import { KEYSPACE, moveWithExpiry, OVERWRITE } from './keyspace.ts';
import { LISTS } from './lists.ts';
import type { Kind, Request, Step } from './model.ts';
import { SETS } from './sets.ts';
import { SORTED_SETS } from './sorted_sets.ts';
import { STREAMS } from './streams.ts';
import { BITS, SKETCHES } from './strings.ts';

export const COMMANDS: Readonly<Record<Kind, Commands>> = {
  hash: HASHES,
  list: LISTS,
  set: SETS,
  zset: SORTED_SETS,
  stream: STREAMS,
  bits: BITS,
  sketch: SKETCHES,
};

const COLLECTIONS = [HASHES, LISTS, SETS, SORTED_SETS, STREAMS];
/** Runs the commands in ARGV, each preceded by its length. The first argument says whether to fail after them. */
const SCRIPT = `local answers, at = {}, 2
while at <= #ARGV do
  answers[#answers + 1] = redis.call(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + ARGV[at] + 1
end
if ARGV[1] == 'failing script' then error('as planned') end
return answers`;

export class Family {
  readonly kind: Kind;
  readonly keys: readonly string[];
  readonly #random: SimRandom;
  readonly #arguments: ArgumentSource;

  /** @param prefix If it has a `{tag}`, the keys share a shard. */
  constructor(random: SimRandom, kind: Kind, prefix: string) {
    this.kind = kind;
    this.keys = ['a', 'b', 'c'].map((letter) => `${prefix}:${letter}`);
    this.#random = random;
    this.#arguments = new ArgumentSource(random, this.keys);
  }

  draw(): Request {
    const random = this.#random;
    const choice = random.below(100);
    if (choice < 2) return { form: 'transaction', steps: moveWithExpiry(this.#arguments.next()) };
    if (choice < 72) return { form: 'command', steps: [this.#step()] };
    const form = choice < 86 ? 'transaction' : choice < 96 ? 'script' : 'failing script';
    const steps: Step[] = [];
    for (const length = random.between(1, 4); steps.length < length; ) {
      const step = this.#step();
      if (step.choices === undefined && (form === 'transaction' || step.isBlocking !== true))
        steps.push(step);
    }
    return { form, steps };
  }

  keysOf({ steps }: Request): string[] {
    return this.keys.filter((key) => steps.some(({ words }) => words.includes(key)));
  }

  /** The commands to send. The last one's answer is that of the request. */
  commandsOf(request: Request): (readonly string[])[] {
    const commands = request.steps.map(({ words }) => words);
    if (request.form === 'command') return commands;
    if (request.form === 'transaction') return [['MULTI'], ...commands, ['EXEC']];
    const keys = this.keysOf(request);
    const counted = commands.flatMap((words) => [`${words.length}`, ...words]);
    return [['EVAL', SCRIPT, `${keys.length}`, ...keys, request.form, ...counted]];
  }

  /** Reads that show all of a key that has the family's kind. */
  whole(key: string): Step[] {
    return COMMANDS[this.kind].whole(key);
  }

  #step(): Step {
    return this.#command()(this.#arguments.next());
  }

  #command(): Command {
    const random = this.#random;
    const choice = random.below(100);
    if (choice < 1) return OVERWRITE;
    if (choice < 3) return random.pick(random.pick(COLLECTIONS).others);
    if (choice < 14) return random.pick(KEYSPACE);
    return random.pick(COMMANDS[this.kind][choice < 48 ? 'adding' : 'others']);
  }
}
