/**
 * Runs the examples of docs/types, each page on a new cluster, and compares the replies as the prompt prints them.
 *
 * An example is a `text` block whose commands follow `> `. Each block is a terminal of its own, at the next node. It stays
 * connected while the later blocks run, so a subscriber's block ends with the messages that they cause.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { encodeCommand } from '../../src/client/command_connection.ts';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { formatterOf } from '../../src/display/command_formats.ts';
import { formatReply } from '../../src/display/format_reply.ts';
import { splitLine } from '../../src/display/split_line.ts';
import { ServerRig } from './rig.ts';

const NODES = 3;
const WIDTH = 80;
const PROMPT = '> ';

/** Types the example's commands at a node. Returns the lines on the screen, to which later messages are added. */
function typeExample(rig: ServerRig, node: number, example: string): string[] {
  const screen: string[] = [];
  const reader = new ReplyReader();
  let format = formatReply;
  const connection = rig.dial(node, {
    onOpen: () => {},
    onData: (bytes) => {
      reader.push(bytes.slice());
      for (let reply = reader.next(); reply !== null; reply = reader.next())
        screen.push(...format(reply, WIDTH));
    },
    onEnd: () => screen.push('(ended)'),
    onClose: () => screen.push('(closed)'),
  });
  for (const line of example.split('\n').filter((line) => line.startsWith(PROMPT))) {
    const words = splitLine(utf8(line.slice(PROMPT.length)));
    if (!words.ok) throw new Error(`${line}: ${words.why}`);
    screen.push(line);
    format = formatterOf(words.value);
    connection.write(encodeCommand(words.value));
    rig.run(500);
  }
  return screen;
}

function startCluster(): ServerRig {
  const rig = new ServerRig(NODES);
  rig.leader();
  rig.run(1000);
  return rig;
}

function examplesOf(page: string): string[] {
  return [...page.matchAll(/^```text\n(.*?)\n```/gms)].map(([, example]) => example);
}

it.each(readdirSync('docs/types'))('answers the examples of docs/types/%s as shown', (name) => {
  const page = readFileSync(`docs/types/${name}`, 'utf8');
  expect(page, 'the page begins with an example').toMatch(/^# .*\n\n(.*\n\n)?```text\n> /);
  const rig = startCluster();
  const examples = examplesOf(page);
  const screens = examples.map((example, at) => typeExample(rig, (at % NODES) + 1, example));
  rig.run(2000);
  expect(screens.map((lines) => lines.join('\n'))).toEqual(examples);
});

it('selects what the table of JSON paths says', () => {
  const page = readFileSync('docs/types/json.md', 'utf8');
  const rows = [...page.matchAll(/^\| `(\$.*?)` \|.*\| `(.*)` \|$/gm)];
  expect(rows).not.toEqual([]);
  const rig = startCluster();
  typeExample(rig, 1, examplesOf(page)[0]);
  const client = rig.connect(1);
  for (const [, path, answer] of rows)
    expect(client.ask(encodeCommand(['JSON.GET', 'shop', path])), path).toBe(
      `$${answer.length}\r\n${answer}\r\n`,
    );
});
