import type { Setup, ShortScenario, Step } from '../../../sim/database/explore/short_scenario.ts';
import { DATABASES } from '../../../sim/database/model/command.ts';

export function send(client: string, ...commands: string[]): Step {
  return { client, send: commands.map((text) => ({ database: DATABASES[0], action: text.split(' ') })) };
}

export function say(client: string, text: string): Step {
  return { client, say: text.split(' ') };
}

export function scenarioOf(setup: Setup, ...steps: Step[]): ShortScenario {
  return { noise: 1, setup, steps };
}
