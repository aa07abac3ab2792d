/** Known bugs that show only where clients meet a limit. */
import type { Mutant } from './mutant.ts';

export const LIMIT_MUTANTS: readonly Mutant[] = [
  {
    name: 'refused-clients-count',
    what: 'a client that was refused since there were too many takes up a place when it has gone',
    file: 'src/server/connection_limit.ts',
    find: '    this.#all.delete(connection);\n',
    replace: '    if (!this.#passing.has(connection)) this.#all.delete(connection);\n',
  },
  {
    name: 'long-values-taken',
    what: 'a value may be twice as long as the limit says',
    file: 'src/protocol/arguments.ts',
    find: 'value.length > limits.valueBytes',
    replace: 'value.length > 2 * limits.valueBytes',
  },
  {
    name: 'long-script-holds-the-loop',
    what: 'a script that cannot pause stays on the event loop, however long it is',
    file: 'src/script/budget.ts',
    find: '    if (this.#shareSteps > this.#share.steps) this.#end ??= new TooLongInPlace();\n',
    replace: '',
  },
  {
    name: 'writes-starve-long-script',
    what: 'writes do not wait for a long script, which has to begin again after each',
    file: 'src/replica/script_queue.ts',
    find: '    return this.#running !== null;',
    replace: '    return false;',
  },
  {
    name: 'script-cursor-stays-at-leader',
    what: 'only the leader knows a cursor that a script has returned',
    file: 'src/script/script_cursors.ts',
    find: '      this.#given.add(cursor, key);\n',
    replace: '',
  },
];
