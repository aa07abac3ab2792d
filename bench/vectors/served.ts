/**
 * Measures a vector set through the server. Each query is first sent once to record its reply. The timed load then sends
 * pre-encoded requests and only compares the reply bytes. Processor time covers only the server.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { withLoad } from '../load.ts';
import { processorUs, type Server } from '../servers.ts';
import { type Contestant, type Pass, timed } from './contestant.ts';
import { bytesOf, type DataSet, readQueries } from './data.ts';
import { ask, askField, POLL_MS, prepareFill, startNode, type Words } from './node.ts';
import { progress } from './progress.ts';
import { COUNT } from './truth.ts';

const CONNECTIONS = 50;
/** One pass over the queries is too short to measure with the coarse processor times in /proc. */
const REPEATS = 5;

function encode(words: Words): Buffer {
  const parts = words.flatMap((word) => [`$${Buffer.byteLength(word)}\r\n`, word, '\r\n']);
  return Buffer.concat([`*${words.length}\r\n`, ...parts].map((part) => Buffer.from(part)));
}

async function replay(node: Server, requests: readonly Words[], replies: readonly string[][]): Promise<Pass> {
  const exchanges = requests.map((words, at) => ({
    request: encode(words),
    reply: encode(replies[at]),
    operations: 1,
  }));
  let sent = 0;
  const script = () => (sent < exchanges.length * REPEATS ? exchanges[sent++ % exchanges.length] : null);
  const { seconds, processorSeconds } = await withLoad(node.ports, CONNECTIONS, (load) =>
    timed(
      () => load.run(script),
      () => processorUs(node.pids[0]),
    ),
  );
  const answers = replies.map((ids) => ids.map(Number));
  return { answers, seconds: seconds / REPEATS, processorSeconds: processorSeconds / REPEATS };
}

export async function startServed(data: DataSet): Promise<Contestant> {
  const queries = readQueries(data).map(bytesOf);
  const node = await startNode();
  const { client } = node;
  async function indexed(): Promise<void> {
    for (;;) {
      const pending = Number(await askField(client, ['VINFO', 'docs'], 'pending'));
      if (pending === 0) return;
      progress('indexed', data.size - pending, data.size);
      await sleep(POLL_MS);
    }
  }
  async function search(effort: number, ...options: string[]): Promise<Pass> {
    const requests = queries.map((query) => [
      'VSIM',
      'docs',
      'FP32',
      query,
      'COUNT',
      `${COUNT}`,
      'EF',
      `${effort}`,
      ...options,
    ]);
    const replies: string[][] = [];
    for (const words of requests) replies.push(await ask(client, words));
    return await replay(node, requests, replies);
  }
  try {
    // VADD's defaults are the parameters in `GRAPH`.
    const fill = prepareFill(client, data, (vector, row) => [
      'VADD',
      'docs',
      'FP32',
      bytesOf(vector),
      `${row}`,
    ]);
    const build = await timed(
      () => fill().then(indexed),
      () => processorUs(node.pids[0]),
    );
    return { build, search, estimate: (effort) => search(effort, 'NORERANK'), close: node.stop };
  } catch (error) {
    await node.stop();
    throw error;
  }
}
