/** Vector search on real nodes, with their threads and files. */
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { answerOfReply } from '../../sim/database/spec/answer.ts';
import { bytesOf } from '../../src/vector/floats.ts';
import { clustered, nearest } from '../vector/samples.ts';
import { ProcessCluster } from './cluster.ts';

let cluster: ProcessCluster;

beforeAll(async () => {
  // The test retries no command, so a busy machine must not cause an election.
  cluster = await ProcessCluster.start([
    '--vector-threads',
    '2',
    '--election-timeout-ms',
    '2s',
    '--log-bytes',
    '1MiB',
  ]);
  await cluster.leader();
  await cluster.allAnswer();
});

afterAll(() => cluster.stop());

async function askAll(port: number, commands: (string | Uint8Array)[][]): Promise<unknown[]> {
  const client = await cluster.connect(port);
  const replies = await Promise.all(commands.map((words) => client.command(...words))).finally(() =>
    client.close(),
  );
  return replies.map(answerOfReply);
}

it('answers the examples of docs/vectors.md, pasted as they stand, as the text after each says', async () => {
  const examples = [...readFileSync('docs/vectors.md', 'utf8').matchAll(/^```\n(V.*?)\n```\n\n(.*?)\.\s/gms)];
  expect(examples).toHaveLength(2);
  for (const [, block, sentence] of examples) {
    const names = [...sentence.matchAll(/`(.*?)`/g)].map(([, name]) => name);
    for (const line of block.split('\n')) {
      const socket = connect(cluster.ports[0], '127.0.0.1');
      socket.write(`${line}\n`);
      const [reply] = await once(socket, 'data');
      socket.destroy();
      expect(String(reply), line).toMatch(
        /^VS(IM|EARCH)/.test(line) ? new RegExp(`^\\*1\r\n.*\n${names.shift()}\r`, 's') : /^(\+OK|:1)/,
      );
    }
    expect(names).toEqual([]);
  }
});

it('a node that is killed while indexing and catches up by snapshot builds the same graph', async () => {
  const leader = await cluster.leader();
  const victim = cluster.ports.find((port) => port !== leader) ?? 0;
  const draw = clustered('cluster', 200);
  const items = Array.from({ length: 5000 }, (_none, at) => ({ id: `e${at}`, vector: draw() }));
  const adds = items.map(({ id, vector }) => ['VADD', 'big', 'FP32', bytesOf(vector), id, 'EF', '60']);
  const info = async (port: number) => {
    const [fields] = (await askAll(port, [['READ', 'STALE', 'VINFO', 'big']])) as unknown[][];
    return ['size', 'pending', 'built', 'digest', 'vset-uid'].map((name) => fields[fields.indexOf(name) + 1]);
  };
  await askAll(leader, adds.slice(0, 1500));
  const checkpoint = `${cluster.directory}/node-${victim}/vectors-${(await info(leader))[4]}`;
  await vi.waitFor(() => expect(existsSync(checkpoint)).toBe(true), 30_000);
  await askAll(leader, adds.slice(1500, 2500));
  await cluster.end(victim, 'SIGKILL');
  await askAll(leader, [...items.splice(0, 500).map(({ id }) => ['VREM', 'big', id]), ...adds.slice(2500)]);
  cluster.start(victim);
  await vi.waitFor(async () => {
    const all = await Promise.all(cluster.ports.map(info));
    expect(all).toEqual(Array(3).fill([4500, 0, ...all[0].slice(2)]));
  }, 60_000);
  const queries = Array.from({ length: 20 }, draw);
  const searches = queries.map((query) => ['VSIM', 'big', 'FP32', bytesOf(query)]);
  const answers = (await askAll(victim, searches)) as string[][];
  expect(await askAll(leader, searches)).toEqual(answers);
  for (const some of [
    answers,
    (await askAll(
      victim,
      searches.map((words) => [...words, 'NORERANK']),
    )) as string[][],
  ])
    expect(
      queries.flatMap((query, at) => nearest('cosine', items, query).filter((id) => some[at].includes(id)))
        .length,
    ).toBeGreaterThan(185);
});
