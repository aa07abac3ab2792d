/** redis-cli and redis-benchmark, and the commands of the README and docs/security.md, where the machine has those tools. */
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { scratchFolder } from '../scratch_folder.ts';
import { ProcessCluster } from './cluster.ts';
import { freeRange } from './ports.ts';
import { RawConnection } from './raw_connection.ts';

const NEEDS =
  'redis-cli --tls --version && redis-benchmark --version && openssl version | grep -v "OpenSSL 1\\|Libre"';
const isThere = spawnSync('sh', ['-c', NEEDS]).status === 0;
if (!isThere)
  process.stderr.write(
    "left out: Redis' tools and docs/security.md; needs redis-cli, redis-benchmark and OpenSSL 3\n",
  );

async function shell(line: string, cwd = tmpdir()): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)('sh', ['-c', line], { cwd });
  return (stdout + stderr).trim();
}

/** Types the README's first commands at each prompt that it names. Each prompt splits and unquotes a line in its own way. */
async function expectReadmeAtEveryPrompt(port: number): Promise<void> {
  const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');
  const input = /```text\n(.*?)```/s.exec(readme)?.[1] ?? '';
  const prompts = [
    ['redis-cli', '-p', String(port)],
    [process.execPath, ...ProcessCluster.program, 'cli', `127.0.0.1:${port}`],
  ];
  for (const [program, ...args] of prompts) {
    expect(execFileSync(program, args, { input, encoding: 'utf8' }), program).toBe('2\nAlice\nOK\n\n');
    // The next prompt must store the value itself.
    await shell(`redis-cli -p ${port} FLUSHALL`);
  }
  const asNetcat = await RawConnection.open(port);
  onTestFinished(() => asNetcat.close());
  expect(await asNetcat.send(input.trimEnd().split('\n'))).toEqual([
    { type: 'integer', value: 2 },
    { type: 'bulk', value: Buffer.from('Alice') },
    { type: 'simple', text: 'OK' },
    { type: 'bulk', value: null },
  ]);
  await shell(`redis-cli -p ${port} FLUSHALL`);
}

describe.skipIf(!isThere)("Redis' tools", () => {
  it("work in each of their modes, and take the README's lines as our prompt and nc do", async () => {
    const cluster = await ProcessCluster.prepare([], 1);
    onTestFinished(() => cluster.stop());
    const [port] = cluster.ports;
    cluster.start(port);
    await cluster.allAnswer();
    await expectReadmeAtEveryPrompt(port);
    const cli = `redis-cli -p ${port}`;
    expect(await shell(`seq 500 | sed 's/.*/SET a-long-key:& &/' | ${cli} --pipe`)).toContain(
      'errors: 0, replies: 500',
    );
    expect(await shell(`${cli} --scan --pattern '*:?00' | wc -l`)).toBe('5');
    expect(await shell(`${cli} --bigkeys`)).toContain('500 strings with 1392 bytes');
    await shell(`yes 'GET a-long-key:7' | head -n 3000 | ${cli} --pipe`);
    expect(await shell(`${cli} --hotkeys`)).toMatch(
      /summary.*?hot key found with counter: \d{3,4}\s+keyname: "?a-long-key:7\b/s,
    );
    expect(await shell(`${cli} --stat -i 0.01 | grep -m 1 '^500 '`)).toMatch(/^500 +[\d.]+M +\d/);
    expect(await shell(`echo help getrev | FAKETTY=1 ${cli}`)).toContain('Revision and value of a key');
    expect(await shell(`${cli} -3 --json CONFIG GET databases`)).toBe('{"databases":"16"}');
    const measured = await shell(`redis-benchmark -p ${port} -t ping,set,get,incr,mset -n 200 --csv`);
    expect(measured.split('\n')).toHaveLength(7);
  });

  it('set up mutual TLS and two users with the ten commands of the manual', async () => {
    const manual = readFileSync(new URL('../../docs/security.md', import.meta.url), 'utf8').replaceAll(
      '9001',
      String(await freeRange(3)),
    );
    const lines = [...manual.matchAll(/```sh\n(.*?)\n```/gs)].flatMap(([, block]) => block.split('\n'));
    const cwd = scratchFolder();
    expect(lines).toHaveLength(10);
    for (const line of lines.slice(0, 4)) await shell(line, cwd);
    const nodes = spawn(process.execPath, [...ProcessCluster.program, ...lines[4].split(' ').slice(1)], {
      cwd,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    onTestFinished(async () => {
      if (nodes.kill()) await once(nodes, 'exit');
    });
    await once(nodes.stdout, 'data');
    const answers = [];
    for (const line of lines.slice(5)) answers.push((await shell(line, cwd)).split(' ')[0]);
    expect(answers).toEqual(['OK', 'OK', 'OK', 'OK', 'NOPERM']);
    expect(await shell(lines[9].replace(/--cert.*\.key/, ''), cwd)).toBe(
      'ERR a client certificate is required',
    );
  });
});
