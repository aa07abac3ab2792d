/** Every replica applies the same entries, so whatever ends one of them there would end the cluster. */
import { expect, it, onTestFinished } from 'vitest';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { PROGRAM } from '../loader.ts';
import { eventually, ProcessCluster } from './cluster.ts';

/** Of 2 MiB, which fills the buffer that it is encoded into. */
function document(n: number): string {
  const text = JSON.stringify({ n, items: Array(2000).fill('i'.repeat(1000)), end: '' });
  const letters = Math.floor((2 * 1024 * 1024 - text.length) / 2);
  return `${text.slice(0, -2)}${'я'.repeat(letters)}"}`;
}

async function changeDocument(cluster: ProcessCluster, port: number): Promise<void> {
  const client = await cluster.connect(port);
  await client.command('JSON.SET', 'd', '$', document(0));
  for (let n = 1; n <= 5; n++) await client.command('JSON.SET', 'd', '$.n', `${n}`);
  client.close();
}

async function expectDocument(cluster: ProcessCluster, port: number): Promise<void> {
  const client = await cluster.connect(port);
  expect(await client.command('FLUSH')).not.toMatchObject({ type: 'error' });
  const reply = await client.command('JSON.GET', 'd');
  expect(reply.type === 'bulk' && reply.value !== null && fromUtf8(reply.value) === document(5)).toBe(true);
  client.close();
}

it('a cluster keeps a hot document through a flush and a failover', async () => {
  const cluster = await ProcessCluster.prepare();
  onTestFinished(() => cluster.stop());
  for (const port of cluster.ports) cluster.start(port);
  const leader = await cluster.leader();
  await changeDocument(cluster, leader);
  await expectDocument(cluster, leader);
  await cluster.end(leader, 'SIGKILL');
  await expectDocument(cluster, await cluster.leader());
});

it('a node that a defect in the resident set has ended goes on without the set, and says so', async () => {
  const defect = `const { encodeInto } = TextEncoder.prototype;
    TextEncoder.prototype.encodeInto = function (text, target) {
      if (text.includes('яяя') && new Error().stack.includes('at writeContainer')) throw new TypeError('planted');
      return encodeInto.call(this, text, target);
    };`;
  const program = ['--import', `data:text/javascript,${encodeURIComponent(defect)}`, ...PROGRAM];
  const cluster = await ProcessCluster.prepare([], 1);
  onTestFinished(() => cluster.stop());
  const [port] = cluster.ports;
  cluster.start(port, program);
  await cluster.allAnswer();
  await expect(changeDocument(cluster, port).then(() => expectDocument(cluster, port))).rejects.toThrow();
  await eventually('the end of the node', 60_000, async () => (cluster.isRunning(port) ? null : true));

  cluster.start(port, program);
  await cluster.allAnswer();
  await changeDocument(cluster, port);
  await expectDocument(cluster, port);
  expect(cluster.log).toMatch(/resident-set-off.*planted/);
});
