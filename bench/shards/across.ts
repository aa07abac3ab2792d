/** Atomic commands across six shards, against the same build unsplit. Both clusters run at once, and take the load in turns. */
import { Redis } from 'ioredis';
import { type Row, withCluster } from './real.ts';

const [CONNECTIONS, SHARDS, ACCOUNTS] = [12, 6, 10_000];
/** On two cores, V8 takes about ten seconds to optimise three nodes. */
const [WARM_UP_MS, TURN_MS, TURNS] = [10_000, 1000, 4];
const TRANSFER = "return {redis.call('DECRBY', KEYS[1], ARGV[1]), redis.call('INCRBY', KEYS[2], ARGV[1])}";

export interface Workload {
  readonly name: string;
  readonly aim: number;
  call(client: Redis): Promise<unknown>;
}

function draw(count: number, among = ACCOUNTS): string[] {
  const keys = new Set<string>();
  while (keys.size < count) keys.add(`account:${Math.floor(Math.random() * among)}`);
  return [...keys];
}

function transfers(accounts: number): Workload[] {
  const byMulti = (client: Redis, [from, to] = draw(2, accounts)) =>
    client.multi().decrby(from, 1).incrby(to, 1).exec();
  const byScript = (client: Redis) => client.eval(TRANSFER, 2, ...draw(2, accounts), 1);
  return [
    { name: `a transfer by MULTI, ${accounts} accounts`, aim: 0.35, call: byMulti },
    { name: `a transfer by a script, ${accounts} accounts`, aim: 0.35, call: byScript },
  ];
}

export const WORKLOADS: readonly Workload[] = [
  { name: 'MGET of ten keys', aim: 0.6, call: (client) => client.mget(draw(10)) },
  { name: 'EXISTS of ten keys', aim: 0.6, call: (client) => client.exists(draw(10)) },
  {
    name: 'MULTI with ten GETs',
    aim: 0.6,
    call: (client) => client.multi(draw(10).map((key) => ['get', key])).exec(),
  },
  ...transfers(ACCOUNTS),
  ...transfers(8),
];

export function measureAcross(workloads = WORKLOADS): Promise<Row[]> {
  return withCluster(3, (one) =>
    withCluster(3, async (many, operator) => {
      await operator.operate(`SHARD SPLIT INTO ${SHARDS}`);
      const sides = [one, many].map(({ ports }) =>
        Array.from({ length: CONNECTIONS }, (_none, at) => new Redis(ports[at % ports.length], '127.0.0.1')),
      );
      try {
        const accounts = Array.from({ length: ACCOUNTS }, (_none, at) => `account:${at}`);
        for (const [client] of sides) await client.mset(accounts.flatMap((key) => [key, '0']));
        const rows: Row[] = [];
        for (const workload of workloads) rows.push(await compare(workload, sides));
        const sum = (await sides[1][0].mget(accounts)).reduce((total, value) => total + Number(value), 0);
        if (sum !== 0) throw new Error(`the transfers have changed the sum of the accounts by ${sum}`);
        return rows;
      } finally {
        for (const client of sides.flat()) client.disconnect();
      }
    }),
  );
}

async function compare(workload: Workload, sides: readonly Redis[][]): Promise<Row> {
  process.stderr.write(`  ${workload.name}\n`);
  for (const clients of sides) await rateOf(workload, clients, WARM_UP_MS);
  const rates = [0, 0];
  for (let turn = 0; turn < 2 * TURNS; turn++)
    rates[turn % 2] += (await rateOf(workload, sides[turn % 2], TURN_MS)) / TURNS;
  const [unsplit, split] = rates.map(Math.round);
  return [
    `${workload.name}, ${SHARDS} shards against one group`,
    `${(split / unsplit).toFixed(2)} (${split} of ${unsplit} a second)`,
    `${workload.aim}`,
  ];
}

async function rateOf({ call }: Workload, clients: readonly Redis[], ms: number): Promise<number> {
  const startMs = performance.now();
  let calls = 0;
  const loop = async (client: Redis): Promise<void> => {
    for (; performance.now() < startMs + ms; calls++) await call(client);
  };
  await Promise.all(clients.map(loop));
  return (1000 * calls) / (performance.now() - startMs);
}
