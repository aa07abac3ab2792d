/** `npm run sim -- replay FILE`: plays a saved scenario. */
import { quoted } from './arguments.ts';
import { commandLine } from './command_line.ts';
import { type Outputs, outputOptions } from './outputs.ts';
import { runOne } from './run.ts';
import { type Chosen, openScenario, subjectOptions } from './subject.ts';

export async function replayCommand(args: readonly string[]): Promise<number> {
  const line = commandLine('replay', 'Plays a scenario that `shrink` has saved.')
    .argument('<file>')
    .option('--show', 'print its schedule first');
  subjectOptions(outputOptions(line)).parse(args, { from: 'user' });
  const values = line.opts<Chosen & Outputs & { show?: true }>();
  const [file] = line.args;
  const { subject, scenario } = await openScenario(file, values);
  if (values.show) process.stdout.write(`${subject.describe(scenario)}\n\n`);
  const replay = `replay ${quoted(file)}${values.lab === undefined ? subject.replayFlags : subject.flags}`;
  return runOne(subject, scenario, { ...values, stormMs: subject.stormMs, replay });
}
