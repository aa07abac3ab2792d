/** Starts one node of the built package with default options. The request helpers throw on an error reply. */

import { Client } from '../../src/client/client.ts';
import type { ClientReply } from '../../src/client/reply_reader.ts';
import { eventually } from '../../test/process/cluster.ts';
import { type Server, START_MS, startCluster } from '../servers.ts';
import { type DataSet, readBase } from './data.ts';
import { withProgress } from './progress.ts';

export type Words = readonly (string | Uint8Array)[];

const PIPELINE_DEPTH = 256;
export const POLL_MS = 50;

export function connectTo(server: Server): Promise<Client> {
  return Client.connect({ host: '127.0.0.1', port: server.ports[0] });
}

export async function startNode(): Promise<Server & { readonly client: Client }> {
  const server = await startCluster(1);
  try {
    const client = await connectTo(server);
    await eventually('a first write', START_MS, () => client.set('ready', '1').catch(() => null));
    return { ...server, client, stop: () => server.stop().finally(() => client.close()) };
  } catch (error) {
    await server.stop();
    throw error;
  }
}

function flatten(reply: ClientReply): string[] {
  if (reply.type === 'error') throw new Error(`the server answered: ${reply.text}`);
  if (reply.type === 'array') return (reply.items ?? []).flatMap(flatten);
  return [reply.type === 'simple' ? reply.text : String(reply.value)];
}

/** The reply as a flat list of strings. */
export async function ask(client: Client, words: Words): Promise<string[]> {
  return flatten(await client.command(...words));
}

/** One field of a reply that is a map. */
export async function askField(client: Client, words: Words, field: string): Promise<string> {
  const items = await ask(client, words);
  if (!items.includes(field)) throw new Error(`${words.join(' ')} has no field '${field}'`);
  return items[items.indexOf(field) + 1];
}

/** Reads the data set now. Returns a function that sends one pipelined command per vector. */
export function prepareFill(
  client: Client,
  data: DataSet,
  commandOf: (vector: Float32Array, row: number) => Words,
): () => Promise<unknown> {
  const vectors = withProgress('sent', readBase(data), data.size);
  let row = 0;
  const send = async (): Promise<void> => {
    for (const vector of vectors) await ask(client, commandOf(vector, row++));
  };
  return () => Promise.all(Array.from({ length: PIPELINE_DEPTH }, send));
}
