/**
 * `npm run compare -- CHECKOUT [EXCHANGES [FIRST_SEED]]`: checks that a refactoring changed no behaviour. It sends the same random
 * pipelines to simulated clusters of this checkout and another, and compares the replies and the log files byte for byte.
 * Each distinct difference is printed once.
 */
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { SimRandom } from '../../sim/env/random.ts';
import { ServerRig } from '../server/rig.ts';
import { drawExchange } from './exchanges.ts';

const EXCHANGES_PER_CLUSTER = 1000;
const EXCHANGES_PER_CONNECTION = 50;
/** Simulated time for each exchange. It is fixed, so that both clusters show the same clock. */
const EXCHANGE_MS = 40;
/** Drawn delays would differ as soon as one checkout sent fewer frames, and with them times and revisions. */
const FIXED_DELAY_US = { min: 10, max: 10 };

/** Features contribute to these replies, whose order must not depend on them. */
const DESCRIBING = [
  'COMMAND',
  'COMMAND DOCS',
  'ACL CAT slow',
  'CONFIG GET *',
  'INFO all',
  'INFO replication',
  'CLIENT LIST',
  'ROLE',
];

const [checkout, count = '100000', firstSeed = '1'] = process.argv.slice(2);
if (checkout === undefined) {
  console.error('usage: npm run compare -- CHECKOUT [EXCHANGES [FIRST_SEED]]');
  process.exit(2);
}
const other: { ServerRig: typeof ServerRig } = await import(
  pathToFileURL(join(resolve(checkout), 'test/server/rig.ts')).href
);
const differences = new Map<string, number>();
let exchanges = 0;
let replyBytes = 0;
for (let seed = Number(firstSeed); exchanges < Number(count); seed++) {
  compareClusters(seed);
  if (seed % 10 === 0) console.error(`${exchanges} exchanges`);
}
for (const [difference, times] of differences) console.log(`${times} times:\n${difference}\n`);
console.log(
  `${exchanges} exchanges, ${replyBytes} characters of replies, ${differences.size} distinct differences`,
);
process.exitCode = differences.size === 0 ? 0 : 1;

function compareClusters(seed: number): void {
  const random = new SimRandom(String(seed));
  // In a cluster of three, most connections go through a follower.
  const nodes = seed % 4 === 0 ? 3 : 1;
  const rigs = [new other.ServerRig(nodes), new ServerRig(nodes)];
  for (const rig of rigs) {
    rig.network.setFaults({ latencyUs: FIXED_DELAY_US, fragmentPermille: 0, mergePermille: 0 });
    for (const { disk } of rig.machines) disk.setFaults({ syncUs: FIXED_DELAY_US });
    rig.run(3000);
  }
  for (const line of seed <= 4 ? DESCRIBING : []) {
    const [theirs, ours] = rigs.map((rig) => rig.connect(nodes).ask(`${line}\r\n`, EXCHANGE_MS));
    compareLines(theirs, ours, `seed ${seed}: ${line}`);
  }
  let session = '1';
  for (let sent = 0; sent < EXCHANGES_PER_CLUSTER; sent += EXCHANGES_PER_CONNECTION) {
    const node = random.between(1, nodes);
    const clients = rigs.map((rig) => rig.connect(node));
    const ask = (bytes: string): string => {
      const [theirs, ours] = clients.map((client) => client.ask(bytes, EXCHANGE_MS));
      compareLines(theirs, ours, `seed ${seed}: ${bytes}`);
      replyBytes += ours.length;
      return ours;
    };
    session = /\d+/.exec(ask('SESSION OPEN\r\n'))?.[0] ?? session;
    for (let at = 0; at < EXCHANGES_PER_CONNECTION; at++, exchanges++)
      ask(drawComparable(random, session, nodes));
    for (const client of clients) client.end();
  }
  const [theirs, ours] = rigs.map((rig) => {
    const { disk } = rig.machine(1);
    const segments = disk.files().filter((path) => path.includes('/log/'));
    if (segments.length === 0) throw new Error('the node has no log segment');
    return Buffer.concat(segments.map((path) => disk.readRaw(path)));
  });
  if (!theirs.equals(ours)) note('the log files differ', `seed ${seed}`);
}

/** A follower draws its election timeout at each append, so its random keys depend on how many appends it gets. */
function drawComparable(random: SimRandom, session: string, nodes: number): string {
  const exchange = drawExchange(random, session);
  return nodes > 1 && /RANDOMKEY/i.test(exchange) ? drawComparable(random, session, nodes) : exchange;
}

function compareLines(theirs: string, ours: string, sent: string): void {
  if (theirs === ours) return;
  const [before, after] = [theirs, ours].map((text) => text.split('\r\n'));
  for (let at = 0; at < Math.max(before.length, after.length); at++) {
    if (before[at] === after[at]) continue;
    note(`- ${before[at]}\n+ ${after[at]}`.replaceAll(/\d+/g, 'N'), sent);
    if (before.length !== after.length) return;
  }
}

function note(difference: string, example: string): void {
  if (!differences.has(difference))
    console.error(`first difference of its kind: ${JSON.stringify(example.slice(0, 300))}`);
  differences.set(difference, (differences.get(difference) ?? 0) + 1);
}
