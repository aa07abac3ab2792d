/** Runs the commands of the operator's pages as they are written, on free ports. */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it, onTestFinished, vi } from 'vitest';
import { PROGRAM } from '../loader.ts';
import { ProcessCluster } from './cluster.ts';

const PORTS = ['9001', '9002', '9003', '9004', '8888', '9101'];
const hasTools = ['curl', 'redis-cli'].every((tool) => spawnSync(tool, ['--version']).status === 0);
if (!hasTools)
  process.stderr.write("left out: the commands of the operator's pages; needs curl and redis-cli\n");

function blocksOf(page: string, kind: string): string[] {
  // shard_manual.long.test.ts runs the section on shards.
  const manual = readFileSync(`docs/${page}.md`, 'utf8').replace(/^## Shards\n.*?(?=^## )/ms, '');
  return [...manual.matchAll(new RegExp(`\`\`\`${kind}\n(.*?)\n\`\`\``, 'gs'))].map(([, text]) => text);
}

it.skipIf(!hasTools)(
  'runs every command in the operator documentation',
  async () => {
    const place = await ProcessCluster.prepare([], PORTS.length);
    const real = (port: string) => place.ports[PORTS.indexOf(port)];
    // The test retries no command, so a busy machine must not cause an election.
    const options = {
      cwd: place.directory,
      env: {
        ...process.env,
        no_proxy: '*',
        ENVELOPEDB_LOG_LEVEL: 'error',
        ENVELOPEDB_ELECTION_TIMEOUT_MS: '2s',
      },
    };
    const nodes = new Map<string, ChildProcess>();
    const stop = async (...ports: string[]) => {
      for (const node of ports.map((port) => nodes.get(port))) if (node?.kill()) await once(node, 'exit');
    };
    onTestFinished(async () => {
      await stop(...PORTS);
      await place.stop();
    });
    /** Waits until these nodes are ready voters and agree on the membership. */
    const settle = (...ports: string[]) =>
      vi.waitFor(async () => {
        for (const port of ports) {
          const info = Object.fromEntries((await place.info(real(port))) ?? []);
          expect(info).toMatchObject({
            ready: 'yes',
            learners: '',
            nodes: String(ports.length),
            applied_index: info.last_index,
          });
        }
      }, 30_000);
    writeFileSync(`${place.directory}/envelopedb.toml`, blocksOf('cli', 'toml')[0]);
    const lines = ['cli', 'deploy', 'backups', 'monitoring', 'operations'].flatMap((page) =>
      blocksOf(page, 'sh').flatMap((text) => text.split('\n')),
    );
    expect(lines.length).toBeGreaterThan(25);
    // test/package installs the package.
    for (const line of lines.filter((one) => !one.startsWith('npm '))) {
      const script = line
        .replace(/ member .*/, '$& --node 127.0.0.1:9001')
        .replace('envelopedb server', '$& --port 8888')
        .replace(new RegExp(PORTS.join('|'), 'g'), (port) => String(real(port)))
        .replace(/^envelopedb/, 'exec "$@"');
      const args = ['-c', script, 'sh', process.execPath, ...PROGRAM];
      const started = line.startsWith('envelopedb server')
        ? '8888'
        : /^envelopedb node (\d+)/.exec(line)?.[1];
      if (line.includes('readdress')) await stop(...PORTS);
      if (started === undefined) {
        expect((await promisify(execFile)('sh', args, options)).stdout, line).not.toMatch(/^ERR/);
        continue;
      }
      await stop(started);
      nodes.set(started, spawn('sh', args, { ...options, stdio: ['ignore', 'ignore', 'inherit'] }));
      if (started === '8888') await settle(started);
      else if (started >= '9003') await settle(...PORTS.slice(0, PORTS.indexOf(started) + 1));
    }
  },
  180_000,
);
