/** Increments a counter through the nodes named in the arguments until standard input ends. Fails if a count is wrong. */
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { OnceClient } from '../../src/client/once_client.ts';

const PAUSE_MS = 20;

const [ca, cert, key] = ['ca.crt', 'admin.crt', 'admin.key'].map((name) => readFileSync(`tls/${name}`));
const addresses = process.argv.slice(2).map((host) => ({ host, port: 9001 }));
const client = new OnceClient({ addresses, tls: { ca, cert, key } });
process.stdin.resume();
let count = 0;
while (!process.stdin.readableEnded) {
  const reply = await client.write('INCR', 'counter');
  if (reply.type !== 'integer' || reply.value !== ++count) throw new Error(JSON.stringify({ reply, count }));
  if (count === 1) process.stdout.write('writing\n');
  await pause(PAUSE_MS);
}
await client.close();
process.stdout.write(`acknowledged ${count}\n`);
