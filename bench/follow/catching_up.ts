/**
 * How fast a standby and a change stream work off a backlog. The follower is suspended while the primary takes pipelined writes
 * as fast as it can, so each has the machine to itself. The follower's time includes fetching the log.
 */

import { closeSync, createReadStream, existsSync, openSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { encodeCommand } from '../../src/client/command_connection.ts';
import type { RunningTool } from '../../test/process/running_tool.ts';
import { DataSet } from '../data_set.ts';
import { type AnyScript, withLoad } from '../load.ts';
import { writeOf } from '../move/follow.ts';
import type { Server } from '../servers.ts';
import { addressOf, perSecond, type Row, Site, type Sizes, timed } from './site.ts';

/** Three nodes on one machine are slower than one, and so easier to keep up with. */
const PRIMARIES = [
  [3, 'three nodes'],
  [1, 'one node'],
] as const;
const KEYS = 100_000;
const CONNECTIONS = 16;
const PIPELINE = 100;
/** This share of the writes comes first, so that both sides run compiled code. */
const WARM_UP_SHARE = 0.25;
const RACES = 3;
const TAIL_BYTES = 4096;

type Load = (writes: number) => AnyScript;

const sets: Load = (writes) => limited(writes, new DataSet({ keys: KEYS, valueBytes: 100 }).sets(PIPELINE));

/** The requests are made beforehand, since making them takes as long as executing them. */
const mixed: Load = (writes) => {
  const write = () => encodeCommand(writeOf(Math.floor(KEYS * Math.random())));
  const requests = Array.from({ length: Math.ceil(writes / PIPELINE) }, () =>
    Buffer.concat(Array.from({ length: PIPELINE }, write)),
  );
  return () => {
    const request = requests.pop();
    return request === undefined ? null : { request, reply: PIPELINE, operations: PIPELINE };
  };
};

export async function* measureCatchingUp({ writes }: Sizes): AsyncIterable<Row> {
  for (const [nodes, primaryName] of PRIMARIES)
    for (const [name, load] of Object.entries({ SET: sets, 'strings and collections': mixed }))
      yield await Site.with(async (site): Promise<Row> => {
        const primary = await site.primary(nodes);
        const { ports, tools } = await site.standby(primary);
        const race = {
          site,
          primary,
          follower: tools[0],
          shows: (word: string) => site.shows(ports[0], word),
        };
        const { figures } = await runRaces(race, load, writes);
        return [`catching up, ${name}, against ${primaryName}`, figures, '2 times', '5 times'];
      });
}

export async function* measureEvents({ writes }: Sizes): AsyncIterable<Row> {
  for (const [nodes, primaryName] of PRIMARIES)
    yield await Site.with(async (site): Promise<Row> => {
      const primary = await site.primary(nodes);
      const file = join(site.directory, 'events.jsonl');
      const flags = [addressOf(primary), '--data', join(site.directory, 'stream'), '--to', file];
      const shows = (word: string) => site.until(async () => endsWith(file, word) || null);
      const first = await site.mark(primary);
      const race = { site, primary, follower: site.start('changes', ...flags), shows };
      await shows(first);
      const start = statSync(file).size;
      const { figures, written } = await runRaces(race, sets, writes);
      let lines = 0;
      for await (const _line of createInterface(createReadStream(file, { start }))) lines++;
      if (lines !== written) throw new Error(`${written} writes have made ${lines} events`);
      return [`events into a file, SET, against ${primaryName}`, figures, '1.2 times', '2 times'];
    });
}

interface Race {
  readonly site: Site;
  readonly primary: Server;
  readonly follower: RunningTool;
  shows(word: string): Promise<unknown>;
}

/** Reports the race with the median ratio, since the machine's speed changes from second to second. */
async function runRaces(race: Race, load: Load, writes: number) {
  const warmUp = await runRace(race, load(WARM_UP_SHARE * writes));
  const races = [];
  for (let round = 0; round < RACES; round++) races.push(await runRace(race, load(writes)));
  races.sort((one, other) => one.ratio - other.ratio);
  const { ratio, rates } = races[RACES >> 1];
  const range = [races[0], races[RACES - 1]].map((one) => one.ratio.toFixed(2)).join(' to ');
  const written = races.reduce((sum, one) => sum + one.written, warmUp.written);
  return { written, figures: `${ratio.toFixed(2)} times (${range}): ${rates}` };
}

async function runRace({ site, primary, follower, shows }: Race, script: AnyScript) {
  process.kill(follower.pid, 'SIGSTOP');
  const { operations, seconds } = await withLoad([primary.ports[0]], CONNECTIONS, (load) => load.run(script));
  const word = await site.mark(primary);
  process.kill(follower.pid, 'SIGCONT');
  const ms = await timed(() => shows(word));
  const rates = `${perSecond(operations, ms)} against ${perSecond(operations, 1000 * seconds)}`;
  // The mark is a write too.
  return { written: operations + 1, ratio: (1000 * seconds) / ms, rates };
}

function limited(writes: number, script: AnyScript): AnyScript {
  let left = Math.ceil(writes / PIPELINE);
  return (step) => (left-- > 0 ? script(step) : null);
}

/** Whether the word is in the file's last lines. */
function endsWith(path: string, word: string): boolean {
  if (!existsSync(path)) return false;
  const tail = Buffer.alloc(TAIL_BYTES);
  const descriptor = openSync(path, 'r');
  const length = readSync(descriptor, tail, 0, TAIL_BYTES, Math.max(0, statSync(path).size - TAIL_BYTES));
  closeSync(descriptor);
  return tail.subarray(0, length).includes(word) && tail[length - 1] === 0x0a;
}
