/** A name whose first address is silent, in the TypeScript driver, the tools' client and a node's links to its peers. */
import { once } from 'node:events';
import { connect as connectTcp, createServer } from 'node:net';
import { Worker } from 'node:worker_threads';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { CommandConnection } from '../../src/client/command_connection.ts';
import { connect } from '../../src/client/index.ts';
import { NodeClock } from '../../src/io/node/clock.ts';
import { NodeNetwork } from '../../src/io/node/network.ts';
import { NodeRandom } from '../../src/io/node/random.ts';
import { ProcessCluster } from '../process/cluster.ts';

const NAME = 'db.invalid';
const SILENT = '127.0.0.2';
/** A listener that never accepts, because its thread is blocked. */
const BLOCKED_LISTENER = `
  const { parentPort, workerData } = require('node:worker_threads');
  require('node:net').createServer().listen({ ...workerData, backlog: 1 }, () => {
    parentPort.postMessage('listening');
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });`;

let cluster: ProcessCluster;
let port: number;

beforeAll(async () => {
  cluster = await ProcessCluster.prepare([], 1);
  [port] = cluster.ports;
  cluster.start(port);
  await cluster.allAnswer();
});
afterAll(() => cluster.stop());

function seams() {
  const addresses = [SILENT, '127.0.0.1'].map((address) => ({ address, family: 4 }));
  const network = new NodeNetwork({ lookup: (_host, _options, done) => setImmediate(done, null, addresses) });
  return { network, clock: new NodeClock(), random: new NodeRandom() };
}

it('the driver goes on to the second address if the first accepts and says nothing', async () => {
  let accepted = 0;
  const silent = createServer((socket) => {
    accepted++;
    socket.on('error', () => {}).resume();
  });
  await once(silent.listen(port, SILENT), 'listening');
  onTestFinished(() => void silent.close());
  const db = await connect(`envelopedb://${NAME}:${port}`, { seams: seams() });
  onTestFinished(() => db.close());
  expect([accepted, await db.command(['PING'])]).toEqual([1, 'PONG']);
});

// Nodes dial their peers through the same network, and allow as long.
it("the tools' client goes on to the second address if the first drops the handshake", async () => {
  const worker = new Worker(BLOCKED_LISTENER, { eval: true, workerData: { host: SILENT, port } });
  onTestFinished(async () => void (await worker.terminate()));
  await once(worker, 'message');
  // Linux queues one connection more than the backlog.
  for (const filler of [connectTcp(port, SILENT), connectTcp(port, SILENT)]) {
    onTestFinished(() => void filler.destroy());
    await once(
      filler.on('error', () => {}),
      'connect',
    );
  }
  const reply = await new Promise((resolve, reject) => {
    const connection: CommandConnection = new CommandConnection(
      seams(),
      { host: NAME, port },
      3000,
      (error) => (error === null ? connection.ask(['PING'], resolve) : reject(error)),
    );
    onTestFinished(() => connection.close());
  });
  expect(reply).toMatchObject({ ok: true, value: { text: 'PONG' } });
});
