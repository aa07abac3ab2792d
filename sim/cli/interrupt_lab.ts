/** `sim requests --lab FILE`: breaks a few operations of a lab at each of their messages and syncs. */

import { SimRandom } from '../env/random.ts';
import { Survey, shortScenario } from '../lab/faults/interruptions.ts';
import { loadLab } from '../lab/load.ts';
import { settingsOf } from '../lab/settings.ts';
import { commandLine, countOption } from './command_line.ts';
import { counted } from './counted.ts';
import { LabSearch, type LabSearchValues, labSearchOptions } from './lab_search.ts';

const ABOUT =
  'Runs the first operations of a seed without a fault, and then again for each of their packets and syncs and each fault: a crash ' +
  'with a quick or a slow restart, a crash of all servers, a pause, a cut, a failed sync, and a late or repeated request.';

interface Values extends LabSearchValues {
  readonly first: number;
  readonly seeds: number;
  readonly operations: number;
  readonly sample: number;
}

export async function interruptLabCommand(args: readonly string[]): Promise<number> {
  const values = labSearchOptions(commandLine('requests', ABOUT), 'requests')
    .addOption(countOption('--operations <n>', 'so many are broken', { fallback: 6 }))
    .addOption(
      countOption('--seeds <n>', 'each draws other operations and latencies', { fallback: 1, min: 1 }),
    )
    .addOption(countOption('--first <n>', 'the number of the first seed', { fallback: 1 }))
    .addOption(countOption('--sample <n>', 'at most so many interruptions of each seed', { fallback: 5000 }))
    .parse(args, { from: 'user' })
    .opts<Values>();
  const lab = await loadLab(values.lab);
  const search = new LabSearch(lab, values);
  for (let seed = values.first; seed < values.first + values.seeds && !search.isOver; seed++) {
    const [base, survey] = [shortScenario(settingsOf(lab), `${seed}`, values.operations), new Survey()];
    const { settings } = await search.run(base, { onWorld: (world) => survey.watch(world) });
    const [left, random] = [survey.interruptions(settings), new SimRandom(`${seed}/interruptions`)];
    const all = left.length;
    let done = 0;
    for (; left.length > 0 && done < values.sample && !search.isOver; done++) {
      const [faults] = left.splice(random.below(left.length), 1);
      await search.run({ ...base, faults }, {}, ['nothing succeeded']);
      search.progress.show(() => `seed ${seed}: ${done} of ${Math.min(all, values.sample)} interruptions`);
    }
    search.progress.end();
    process.stdout.write(
      `seed ${seed}: ${survey.steps} steps of hosts, ${done} of ${counted(all, 'interruption')}\n`,
    );
  }
  return search.end();
}
