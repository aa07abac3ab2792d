import { expect, it } from 'vitest';
import { leafCommands } from '../../src/access/command_rules.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { makeCommand } from '../../src/protocol/command_table.ts';
import { OK } from '../../src/protocol/reply.ts';
import type { ClientState } from '../../src/server/clients/client_state.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { type Feature, feature, type Services } from '../../src/server/features/feature.ts';
import { FEATURES, RunningFeatures } from '../../src/server/features/running_features.ts';
import { CONTEXT } from '../protocol/readable.ts';

const start = () => ({});

function started(...features: Feature[]) {
  const running = new RunningFeatures();
  running.start({ clock: 'the clock', bus: 'the bus' } as unknown as Services, features);
  return running;
}

it('gives a feature only what it needs, what those that it uses have started, and its own state', () => {
  const low = feature({ needs: ['bus'], start: () => ({ one: 1 }) });
  const middle = feature({ uses: [low], start: ({ one }) => ({ two: one + 1 }) });
  const high = feature({ needs: ['clock'], uses: [middle], start: ({ two }) => ({ three: two + 1 }) });
  expect(started(high).partsOf(high)).toEqual({ clock: 'the clock', two: 2, three: 3 });
});

it('passes an event once to each feature that listens, in the order of their starts', () => {
  const heard: string[] = [];
  const low = feature({ start, on: { linkUp: (_parts, peer) => heard.push(`low ${peer}`) } });
  const high = feature({ start, uses: [low], on: { linkUp: (_parts, peer) => heard.push(`high ${peer}`) } });
  started(high, feature({ start }), low).events.linkUp(2);
  expect(heard).toEqual(['low 2', 'high 2']);
});

it('refuses two features with the same command, and answers one without a feature with an error', () => {
  const withTime = () => feature({ start, handlers: { time: () => OK } });
  expect(() => started(withTime(), withTime())).toThrow('one feature');
  expect(started().answer('time', [], {} as ClientState)).toMatchObject({ type: 'error' });
});

it('has a handler for each row of the command table, and a row for each handler', () => {
  const lines = leafCommands(COMMAND_TABLE).map(({ verb, args: [least] }) => `${verb}${' 1'.repeat(least)}`);
  const parsed = [...lines, 'MEMBER DRAIN 1', 'MEMBER CANSTOP', 'MEMBER FINISHUPGRADE'].flatMap((line) => {
    const [verb, ...args] = line.split(' ').map(utf8);
    const command = makeCommand(verb, args, { ...CONTEXT, used: [] });
    return command.verb === 'node' || command.verb === 'task' ? `${command.verb} ${command.name}` : [];
  });
  const declared = FEATURES.flatMap(({ handlers = {}, tasks = {} }) => [
    ...Object.keys(handlers).map((name) => `node ${name}`),
    ...Object.keys(tasks).map((name) => `task ${name}`),
  ]);
  // MULTI turns the task SCRIPT LOAD into that one.
  expect(new Set(declared)).toEqual(new Set([...parsed, 'node script|load']));
});
