/** Drives `top` and `cli` as a user would. The tests share one node, and the last test grows it into a cluster. */

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { version } from '../../src/cli/version.ts';
import type { Client } from '../../src/client/client.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { formatReply } from '../../src/display/format_reply.ts';
import { readKeyPage } from '../../src/display/key_page.ts';
import type { Ask } from '../../src/display/replies.ts';
import { bytesOf, numberOf, textOf } from '../../src/display/replies.ts';
import { Session } from '../../src/tools/console/prompt/session.ts';
import { PROGRAM } from '../loader.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { ConsoleTerminal, HAS_PTY } from './console_terminal.ts';

if (!HAS_PTY) process.stderr.write('left out: the screens of top and cli; needs python3 with pty\n');

const [DOWN, CLEAR] = ['\x1b[B', '\x15'];
const PATIENT = { timeout: 120_000 };
let cluster: ProcessCluster;
let client: Client;
let address: string;

beforeAll(async () => {
  cluster = await ProcessCluster.prepare();
  const [port] = cluster.ports;
  address = `127.0.0.1:${port}`;
  cluster.startAmong(port, [port]);
  await eventually(
    'a leader',
    60_000,
    async () => (await cluster.info(port))?.get('role') === 'leader' || null,
  );
  client = await cluster.connect(port);
  const keys = Array.from({ length: 3000 }, (_none, at) => `many:${String(at).padStart(4, '0')}`);
  await client.command('MSET', ...keys.flatMap((key) => [key, 'x']), 'z[/1', 'x');
}, PATIENT.timeout);

afterAll(async () => {
  client?.close();
  await cluster.stop();
});

describe('the key listing', () => {
  it('lists a key prefix as one folder without reading all its keys, and searches inside a folder', async () => {
    let requests = 0;
    const ask: Ask = (...parts) => {
      requests++;
      return client.command(...parts);
    };
    const list = async (prefix: string, pattern = ''): Promise<string[]> =>
      (await readKeyPage(ask, { prefix, pattern, from: prefix })).entries.map(({ path }) => path);
    expect(await list('')).toEqual(['many:', 'z[/']);
    expect(requests).toBe(2);
    expect(await list('z[/')).toEqual(['z[/1']);
    expect(await list('many:', '*200')).toEqual(['many:0200', 'many:1200', 'many:2200']);
  });

  it('ends a page early if scans are slow, and goes on from there', async () => {
    let nowMs = 0;
    const now = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    onTestFinished(() => now.mockRestore());
    const ask: Ask = (...parts) => {
      nowMs += 4000;
      return client.command(...parts);
    };
    const first = await readKeyPage(ask, { prefix: '', pattern: '', from: '' });
    const second = await readKeyPage(ask, { prefix: '', pattern: '', from: first.next ?? '' });
    expect([first, second].map(({ entries }) => entries.map(({ path }) => path))).toEqual([
      ['many:'],
      ['z[/'],
    ]);
  });
});

describe('without a terminal', PATIENT, () => {
  it("cli runs the manual's example from a pipe, and names the line that failed", () => {
    const manual = readFileSync(new URL('../../docs/console.md', import.meta.url), 'utf8');
    const input = `\ufeffUSE piped\nNOPE\n${/```text\n(.*?)\n```/s.exec(manual)?.[1]}`.replaceAll(
      '\n',
      '\r\n',
    );
    expect(
      spawnSync(process.execPath, [...PROGRAM, 'cli', address], { input, encoding: 'utf8' }),
    ).toMatchObject({
      status: 1,
      stdout: 'OK\nOK\nOK\nOK\nBob\n',
      stderr: "line 2: ERR unknown command 'NOPE'\n",
    });
  });

  it('cli runs the command in its arguments and reports the outcome in its exit status', () => {
    const cli = (...words: string[]): [number | null, string] => {
      const { status, stdout, stderr } = spawnSync(process.execPath, [...PROGRAM, 'cli', ...words], {
        input: 'PING\n',
        encoding: 'utf8',
      });
      return [status, status === 0 ? stdout : stdout + stderr];
    };
    const [port, unused] = cluster.ports.map(String);
    const once = ['-h', '127.0.0.1', '-p', port, '--bucket', 'once'];
    expect(cli(...once, 'MSET', 'a "b"', '--help', 'n', '-1', 'empty', '')).toEqual([0, 'OK\n']);
    expect(cli(address, '--bucket', 'once', 'mget', 'a "b"', 'none', 'n')).toEqual([0, '--help\n\n-1\n']);
    expect(cli(address, 'GET', 'n')).toEqual([0, '\n']);
    expect(cli('--node', address, 'ECHO', '--node')).toEqual([0, '--node\n']);
    expect(cli('-p', port)).toEqual([0, 'PONG\n']);
    expect(cli(...once, 'INCR', 'empty')).toEqual([1, expect.stringMatching(/^ERR .*not an integer/)]);
    expect(cli('-p', unused, 'PING')).toEqual([1, expect.stringContaining(unused)]);
    expect(cli('-p', unused, 'HELP')).toEqual([0, expect.stringMatching(/^ACL {10}Users.*\nAPPEND /)]);
    expect(cli(address, '-p', port, 'PING')).toEqual([2, expect.stringContaining('not both')]);
    expect(cli(address, '--node', address, 'PING')).toEqual([2, expect.stringContaining('not both')]);
    expect(cli('localhost', 'PING')).toEqual([2, expect.stringContaining('is not host:port')]);
    expect(cli(...once, 'SET', 'k', '\ufffd')).toEqual([2, expect.stringContaining('not UTF-8')]);
  });

  it('cli prints messages until its connection ends, and then fails', async () => {
    const child = spawn(process.execPath, [...PROGRAM, 'cli', address, 'PSUBSCRIBE', 'news.*']);
    onTestFinished(() => void child.kill());
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (bytes) => (output += bytes));
    await expect.poll(() => output, { timeout: 60_000 }).toBe('psubscribe\nnews.*\n1\n');
    await client.command('PUBLISH', 'news.a', 'hello');
    await expect.poll(() => output, { timeout: 60_000 }).toContain('pmessage\nnews.*\nnews.a\nhello\n');
    await client.command('CLIENT', 'KILL', 'TYPE', 'pubsub');
    expect(await once(child, 'close')).toEqual([1, null]);
    expect(output).toContain('messages may have been missed');
  });

  it('top says that it needs a terminal', async () => {
    expect(await cluster.run('top', address)).toContain('top needs a terminal');
  });

  it('a new connection keeps user and bucket, and never runs half a transaction', async () => {
    await client.command('ACL', 'SETUSER', 'ann', 'on', '>secret', '~*', '+@all');
    const session = new Session({ host: '127.0.0.1', port: cluster.ports[0] }, {}, () => {});
    onTestFinished(() => session.disconnect());
    const send = (line: string): Promise<string> =>
      session.send(line.split(' ').map(utf8)).then((reply) => formatReply(reply, 80).join(), String);
    for (const line of [
      'HELLO 3 AUTH ann secret',
      'MULTI',
      'SELECT 2',
      'SET k kept',
      'EXEC',
      'MULTI',
      'USE other',
    ])
      await send(line);
    await client.command('CLIENT', 'KILL', 'USER', 'ann');
    await send('PING');
    expect(await send('SET k lost')).toContain('not sent');
    expect(await send('EXEC')).toContain('EXECABORT');
    expect([await send('GET k'), await send('ACL WHOAMI')]).toEqual(['"kept"', '"ann"']);
    session.disconnect();
    await client.command('ACL', 'DELUSER', 'ann');
    expect(await send('GET k')).toContain('WRONGPASS');
    expect(await send('RESET')).toBe('RESET');
  });
});

describe.skipIf(!HAS_PTY)('in a terminal', PATIENT, () => {
  function open(words: readonly string[], env: NodeJS.ProcessEnv = {}): ConsoleTerminal {
    const terminal = new ConsoleTerminal([...words, address], env);
    onTestFinished(() => terminal.stop());
    return terminal;
  }

  function expectRestored({ emulator }: ConsoleTerminal): void {
    expect(emulator.buffer.active.type).toBe('normal');
    expect(emulator.modes).toMatchObject({
      mouseTrackingMode: 'none',
      wraparoundMode: true,
      bracketedPasteMode: false,
    });
  }

  it('cli completes, hints, indents JSON and can be interrupted', async () => {
    const history = join(cluster.directory, 'history');
    const cli = open(['cli'], { ENVELOPEDB_HISTORY: history });
    await cli.shows('[default]>');
    await cli.type('USE typed\rSET k {"n": 12345678901234567890}\rAUTH a secret\r', /WRONGPASS.*\[typed\]>/s);
    await cli.type('getre', '> getre');
    await cli.type('\t', '> getrev key');
    await cli.type('k\r', /^ {5}"n": 12345678901234567890.*> /ms);
    await cli.type('FEED $ WAIT 60000\r', '60000');
    await cli.type('\x03', '(offline)>');
    await cli.type('MULTI\r', 'reconnected', '[typed](multi)>');
    await cli.type('\x04');
    expect(await cli.exited).toBe(0);
    expect(readFileSync(history, 'utf8')).toContain('890}\ngetrev k\n');
  });

  it('cli subscribes and monitors as its user, until Ctrl-C', async () => {
    await client.command('ACL', 'SETUSER', 'listener', 'on', '>pw', '+@all', '~*', '&news');
    const cli = open(['cli'], { ENVELOPEDB_HISTORY: '' });
    await cli.shows('[default]>');
    await cli.type('MONITOR\r', /^OK/m);
    await client.command('ECHO', 'watched');
    await cli.shows('"ECHO" "watched"');
    await cli.type('\x03', /watched.*\[default\]> /s);
    await cli.type('AUTH listener pw\rSSUBSCRIBE other\rSUBSCRIBE news\r', 'NOPERM', '3) (integer) 1');
    await client.command('PUBLISH', 'news', 'hello');
    await cli.shows('3) "hello"');
    await cli.type('\x04');
    expect(await cli.exited).toBe(0);
    await client.command('ACL', 'DELUSER', 'listener');
  });

  it('top shows hot keys and big keys', async () => {
    await client.set('the-big-one', 'v'.repeat(50_000));
    await Promise.all(Array.from({ length: 6000 }, () => client.get('the-hot-one')));
    const top = open(['top', '--interval-ms', '100']);
    await top.shows('7 Hot');
    await top.type('7', /KEY *\n\S+ +0 +default +the-hot-one/);
    await top.type('b', /KEY *\n48.8KiB +string +default +the-big-one/);
    await client.delete('the-big-one');
  });

  it('cli groups its help, and prints a search and its settings compactly', async () => {
    const embedding = JSON.stringify(Array.from({ length: 150 }, (_none, at) => at / 7));
    for (const line of [
      'USE vectors',
      'VINDEX CREATE meaning ON vectors PREFIX doc: PATH v DIM 150',
      `SET doc:1 {"v":${embedding}}`,
      'VADD films\x1b[2J VALUES 3 1 0.1 0 alien',
      'USE default',
    ])
      await client.command(...line.split(' '));
    const cli = open(['cli', '--bucket', 'vectors'], { ENVELOPEDB_HISTORY: '' });
    await cli.shows('[vectors]>');
    await cli.type('HELP\r', /^strings +GET SET .*^vectors +VADD .*^server .*\]> /ms);
    await cli.type(`VSEARCH meaning VECTOR ${embedding}\r`, '1) "doc:1"  1  {"v": [… 150 numbers]}');
    await cli.type('VINFO "films\\x1b[2J"\r', /^quant-type {12}int8\nhnsw-m {16}16$/m);
    await cli.type('MULTI\rVEMB "films\\x1b[2J" alien\rEXEC\r', '1) [1, 0.1, 0]');
  });

  it('top shows the process and the vector indexes, and explains its keys', async () => {
    const top = open(['top', '--interval-ms', '100']);
    await top.shows(
      /CPU +MEMORY +STATE *\n1 .* \d+% +[\d.]+MiB +ok/,
      /up [\dm ]+s?, memory [\d.]+MiB, processor \d+%/,
    );
    await top.type('?', '100% is one core', 'Every screen');
    await top.type(
      '6',
      /^meaning +index +vectors +1 +150 +0B +ready/m,
      /^"films\\x1b\[2J" +set +vectors +1 +3 /m,
    );
    await top.shows('prefix "doc:", path v', /^1 +1 +0 +0B +ready/m);
    await top.type(DOWN, 'Vector set "films');
    await client.command('DROP', 'BUCKET', 'vectors');
    await client.command('VINDEX', 'DROP', 'meaning');
    await top.shows(/set +vectors .* deleted/);
    await top.type('r', 'No vector indexes or sets');
    // The key that closes the help does not reach the screen.
    await top.type('4?', 'Remove the selected node');
    await top.type('d', 'MEMBERSHIP');
    expect(top.screen).not.toContain('(y/N)');
  });

  it("top shows each node's version in a wide terminal", async () => {
    const top = open(['top']);
    await top.shows('1/1 up');
    top.resize(120, 40);
    await top.shows(/UPTIME +VERSION +STATE/);
    expect(top.screen).toContain(` ${version().padEnd(7)}  ok`);
  });

  it('top browses, edits and follows keys', async () => {
    await client.command('SET', 'doc', '{"n":12345678901234567890}', 'EX', '9000');
    await client.set('日本^r%s\x1b[2J', Uint8Array.of(0xff, 0x1b));
    const top = open(['top', '--interval-ms', '100']);
    await top.shows('1/1 up, leader 1', /requests\/s +\d/);
    // Two wide characters fill four of the tree's 32 cells.
    await top.type('2', '▸ many:', `${'    "日本^r%s\\x1b[2J"'.padEnd(30)}│`);
    await top.type(DOWN, '"n": 12345678901234567890', /26B, revision \d+, expires in/);
    await top.type('vv', '0000  7b 22');
    for (const [keys, question, refusal] of [
      ['e', 'New value', 'Not written'],
      ['d', 'Delete "doc"', 'Not deleted'],
    ]) {
      await top.type(keys, question);
      await client.command('APPEND', 'doc', ' ');
      if (keys === 'e') await top.type('\r', '(y/N)');
      await top.type('y\r', refusal);
    }
    await top.type('e', 'New value');
    await top.type(`${CLEAR}\x1b[200~é\ry\x1b[201~\r`, 'no longer valid JSON');
    await top.type('y\r', 'Written');
    expect(textOf(await client.command('GET', 'doc'))).toBe('é\ny');
    expect(numberOf(await client.command('TTL', 'doc'))).toBeGreaterThan(0);
    await top.type('d', '(y/N)');
    await top.type('\r', 'Cancelled');
    await top.type('d', '(y/N)');
    await top.type('y\r', 'Deleted');
    expect(await client.get('doc')).toBeNull();
    await top.type(`${DOWN}${DOWN}e`, '> ff 1b');
    await top.type('00\r', '(y/N)');
    await top.type('y\r', 'Written');
    expect([...bytesOf(await client.command('GET', '日本^r%s\x1b[2J'))]).toEqual([0xff, 0x1b, 0]);
    await top.type('/many:1\r', 'Filter: many:1', '1000');
    await top.type('j'.repeat(202), '1200');

    // A stray UTF-8 continuation byte, then a click on the third tab.
    await top.type(Buffer.from('\x80\x1b[<0;22;1M', 'latin1'), 'live at revision');
    await client.set('news', '\x1b]0;title\x07');
    await top.shows(/set +news +\\x1b\]0;title\\x07/);
    await top.type('5t0\r', '(y/N)');
    await top.type('y\r', 'node 1: OK');
    // At this threshold even top's own polls count as slow commands.
    await top.shows(/ms +127\.0\.0\.1:\d+ +INFO/);
    top.resize(40, 10);
    await top.shows('Enlarge');
    top.resize(120, 40);
    await top.shows(/^.{112}leader 1$/m);
    await top.type('q');
    expect(await top.exited).toBe(0);
    expectRestored(top);
  });

  it('top changes members and survives a hung node', async () => {
    const [first, second, third] = cluster.ports;
    const top = open(['top', '--interval-ms', '100'], { NO_COLOR: '1' });
    await top.shows('1/1 up');
    await top.type(`4a127.0.0.1:${third}\r`, '(y/N)');
    await top.type('y\r', /learner.*unreachable/);
    await top.type(`${DOWN}d`, 'Remove node 2');
    await top.type('y\r', 'has left', '1/1 up');
    cluster.join(second, first);
    await top.shows(/^3 +\S+ +voter +(follower|leader) +0 +ok/m);
    await top.type(`${DOWN}t`, 'Transfer leadership to node 3');
    await top.type('y\r', 'was asked to lead');
    cluster.freeze(first);
    await top.type('2', 'Loading');
    await top.type('1', '1/2 up, no leader', 'no answer');
    cluster.thaw(first);
    await top.type('2', '2/2 up, leader', '▸ many:');
    await top.stop();
    expectRestored(top);
    expect(top.output).not.toMatch(/\[(3[0-8]|9\d)[;m]/);
  });
});
