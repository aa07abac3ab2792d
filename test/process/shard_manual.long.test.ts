/** Runs the section "Shards" of docs/operations.md as it is written, on free ports, while clients write. */
import { readFileSync } from 'node:fs';
import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import { runCli } from '../cli/run_cli.ts';
import { Bank } from './bank.ts';
import { eventually, ProcessCluster } from './cluster.ts';

it('takes a cluster from 3 nodes and one group to 6 nodes and 16 shards, and back to 3 nodes', async () => {
  const section = /^## Shards\n(.*?)^## /ms.exec(readFileSync('docs/operations.md', 'utf8'))?.[1] ?? '';
  const lines = [...section.matchAll(/```sh\n(.*?)\n```/gs)].flatMap(([, block]) => block.split('\n'));
  // Six nodes on two cores would otherwise spend their time on elections.
  const cluster = await ProcessCluster.prepare(['--election-timeout-ms', '1s'], 6);
  onTestFinished(() => cluster.stop());
  onTestFailed(() => console.error(cluster.log.replace(/^.* leader-(known|lost) .*\n/gm, '')));
  const founders = cluster.ports.slice(0, 3);
  const real = (port: string): number => cluster.ports[Number(port) - 9001];
  const node = `127.0.0.1:${founders[0]}`;
  for (const port of founders) cluster.startAmong(port, founders);
  await cluster.leader();
  await cluster.allConnected();
  const bank = new Bank(founders);
  onTestFinished(() => bank.close());

  const outputs = new Map<string, string>();
  for (const line of lines) {
    await bank.works();
    const [, command, ...words] = line.split(' ');
    if (command === 'node') {
      expect(words.slice(1)).toEqual(['--join', '127.0.0.1:9001']);
      cluster.join(real(words[0]), founders[0]);
      const isVoter = async () =>
        (await cluster.info(founders[0]))?.get('voters')?.endsWith(words[0].slice(-1));
      await eventually('a new voter', 60_000, async () => (await isVoter()) || null);
      continue;
    }
    const { code, stdout, stderr } = await runCli(
      command === 'cli' ? [command, node, ...words] : [command, ...words, '--node', node],
    );
    expect(code, `${line}: ${stderr}`).toBe(0);
    outputs.set([command, ...words].join(' '), stdout);
    if (words[0] === 'remove')
      expect(await cluster.end(cluster.ports[Number(words[1]) - 1], 'SIGTERM')).toBe(0);
  }
  await bank.check();
  expect(outputs.get('cli INFO stats')).toContain('cross_slot_scripts:0');
  expect(outputs.get('shard list')?.match(/ 1,2,3 /g)).toHaveLength(16);
  expect(outputs.get('shard rebalance')?.match(/^\d +up +[7-9] /gm)).toHaveLength(6);
  expect(
    outputs
      .get('shard status')
      ?.match(/^\d +up +\d+/gm)
      ?.map((row) => row.replace(/ +/g, ' ')),
  ).toEqual(['1 up 16', '2 up 16', '3 up 16']);
});
