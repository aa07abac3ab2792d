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
        await runRace(race, load(WARM_UP_SHARE * writes));
        const { figures } = await runRace(race, load(writes));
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
      await runRace(race, sets(WARM_UP_SHARE * writes));
      const start = statSync(file).size;
      const { figures, operations } = await runRace(race, sets(writes));
      let lines = 0;
      for await (const _line of createInterface(createReadStream(file, { start }))) lines++;
      if (lines !== operations + 1) throw new Error(`${operations + 1} writes have made ${lines} events`);
      return [`events into a file, SET, against ${primaryName}`, figures, '1 time', '2 times'];
    });
}

interface Race {
  readonly site: Site;
  readonly primary: Server;
  readonly follower: RunningTool;
  shows(word: string): Promise<unknown>;
}

async function runRace({ site, primary, follower, shows }: Race, script: AnyScript) {
  process.kill(follower.pid, 'SIGSTOP');
  const { operations, seconds } = await withLoad([primary.ports[0]], CONNECTIONS, (load) => load.run(script));
  const word = await site.mark(primary);
  process.kill(follower.pid, 'SIGCONT');
  const ms = await timed(() => shows(word));
  const rates = `${perSecond(operations, ms)} against ${perSecond(operations, 1000 * seconds)}`;
  return { operations, figures: `${((1000 * seconds) / ms).toFixed(2)} times: ${rates}` };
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
