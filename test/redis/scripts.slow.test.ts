/** Scripts get the replies that Redis gives. Where `redis-server` 8 is installed, the table is also checked against it. */

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { format } from '../../sim/database/world/clients/dialect.ts';
import { IN_PLACE_SOURCE_BYTES } from '../../src/script/interpreter.ts';
import { ServerRig } from '../server/rig.ts';
import { replay, scriptSections } from './script_table.ts';

/** A source this long runs through the node's `LuaRunner`, without pauses. */
const PADDING = ` --${'x'.repeat(IN_PLACE_SOURCE_BYTES)}`;
const REDIS = spawnSync('redis-server', ['--version'], { encoding: 'utf8' }).stdout ?? '';
/** Earlier versions have no vector sets, and other globals. */
const HAS_REDIS = Number(/v=(\d+)/.exec(REDIS)?.[1]) >= 8;

describe.each([
  ['short', ''],
  ['long', PADDING],
])('a follower answers %s scripts as Redis does', (_length, padding) => {
  it.each(scriptSections())('%s', async (_name, lines) => {
    const replies = await replay(lines, async (protocol, sources) => {
      const rig = new ServerRig(3);
      const client = rig.connect((rig.leader() % 3) + 1);
      client.askUntilAnswered(format(['HELLO', String(protocol)], 'resp'));
      return sources.map((source) =>
        client.askUntilAnswered(format(['EVAL', source + padding, '0'], 'resp')),
      );
    });
    expect(replies).toEqual(lines);
  });
});

describe.skipIf(!HAS_REDIS)('redis-server answers as the table says', () => {
  let path: string;
  let stop: () => Promise<void>;

  beforeAll(async () => {
    const directory = mkdtempSync(join(tmpdir(), 'redis-'));
    path = join(directory, 'socket');
    const server = spawn('redis-server', ['--port', '0', '--unixsocket', path, '--save', ''], {
      cwd: directory,
    });
    const exit = once(server, 'exit');
    stop = async () => {
      server.kill();
      await exit;
      rmSync(directory, { recursive: true });
    };
    await new Promise<void>((resolve, reject) => {
      server.stdout.on('data', (line) => /ready to accept/i.test(String(line)) && resolve());
      void exit.then(() => reject(new Error('redis-server has ended')));
    });
  });

  afterAll(async () => await stop());

  it.each(scriptSections())('%s', async (_name, lines) => {
    const replies = await replay(lines, async (protocol, sources) => {
      const commands = sources.flatMap((source) => [
        ['ECHO', 'next'],
        ['EVAL', source, '0'],
      ]);
      const all = [['HELLO', String(protocol)], ['FLUSHALL'], ...commands, ['ECHO', 'next'], ['QUIT']];
      const socket = connect(path).setEncoding('utf8');
      socket.write(all.map((words) => format(words, 'resp')).join(''));
      return (await socket.toArray()).join('').split('$4\r\nnext\r\n').slice(1, -1);
    });
    expect(replies).toEqual(lines);
  });
});
