import { expect, it } from 'vitest';
import { parse } from '../../src/cli/args.ts';
import { CONSOLE_COMMANDS } from '../../src/cli/console_commands.ts';
import { EXCHANGE_COMMANDS } from '../../src/cli/exchange_commands.ts';
import { PROXY_COMMAND } from '../../src/cli/proxy.ts';
import { TOOL_COMMANDS } from '../../src/cli/tool_commands.ts';

const COMMANDS = [...CONSOLE_COMMANDS, ...EXCHANGE_COMMANDS, ...TOOL_COMMANDS, PROXY_COMMAND];
const NODE = '127.0.0.1:7';

const parseLine = (line: string) => parse(line.split(' '), COMMANDS, { name: 'envelopedb', version: '' });

it('every tool that talks to a cluster takes --node', () => {
  const tools = COMMANDS.filter(({ options }) => 'tls-ca' in options);
  expect(tools.length).toBeGreaterThan(7);
  for (const { name, positionals } of tools) {
    const words = positionals.filter(({ optional }) => !optional).map(() => ' list');
    const values = name === 'proxy' ? { nodes: NODE } : { node: NODE };
    expect(parseLine(`${name} --node ${NODE}${words.join('')}`), name).toMatchObject({ values });
  }
});

it.each([
  [`proxy --nodes ${NODE}`, { values: { nodes: NODE }, given: ['nodes'] }],
  [`top ${NODE}`, { positionals: [NODE] }],
  [`cli ${NODE} PING`, { positionals: [NODE, 'PING'] }],
])('%s keeps its earlier way to name a node', (line, parsed) => {
  expect(parseLine(line)).toMatchObject(parsed);
});
