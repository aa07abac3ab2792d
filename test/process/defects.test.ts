/** A real node reports the defects that it contains: also that of a script's thread, and a read that would take all its memory. */
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

const source = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const FAILED = { type: 'error', text: expect.stringContaining('a defect has failed this request') };

it('a node lives through defects, and logs and counts them', async () => {
  const [admin] = await freePorts(1);
  const cluster = await ProcessCluster.prepare(['--admin-port', `${admin}`, '--log-format', 'json'], 1);
  onTestFinished(() => cluster.stop());
  const [port] = cluster.ports;
  // Threads take their options only from there.
  vi.stubEnv('NODE_OPTIONS', `--import ${new URL('planted_defects.ts', import.meta.url)}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  const heap = ['--max-old-space-size=300', '--max-semi-space-size=4'];
  cluster.start(port, [...heap, source('../../src/cli/main.ts')]);
  await cluster.allAnswer();
  const client = await cluster.connect(port);
  onTestFinished(() => client.close());
  await vi.waitFor(async () => expect((await client.command('SET', 'a', '1')).type).toBe('simple'), 30_000);

  const long = 'for i = 1, 3e6 do end ';
  const onThread = (rest: string) => client.command('EVAL', long + rest, '0');
  for (const verb of ['HLEN', 'HLEN', 'HGETALL'])
    expect(await client.command(verb, 'h')).toMatchObject(FAILED);
  expect(await onThread("redis.call('del', 'a') return 'defect'")).toMatchObject(FAILED);
  expect(await onThread("return redis.call('exists', 'a')")).toEqual({ type: 'integer', value: 1 });

  const metrics = await (await fetch(`http://127.0.0.1:${admin}/metrics`)).text();
  expect(metrics).toContain('envelopedb_contained_defects_total{stage="read"} 3\n');
  expect(metrics).toContain('envelopedb_contained_defects_total{stage="script"} 1\n');
  const logged = () =>
    (cluster.log.match(/^.*"defect-contained".*\n/gm) ?? []).map((line) => JSON.parse(line));
  await vi.waitFor(() =>
    expect(logged()).toMatchObject([
      { level: 'error', stage: 'read', error: 'TypeError', stack: expect.stringContaining('plantedDefect') },
      { stage: 'read', error: 'EnvelopeError OUT_OF_MEMORY' },
      { stage: 'script', error: 'TypeError', stack: expect.stringContaining('plantedDefect') },
    ]),
  );
  expect(cluster.log).not.toContain('secret');
});
