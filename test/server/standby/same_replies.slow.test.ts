/** A standby answers the generator's reads as its primary does, and executes none of its writes. */
import { expect, it } from 'vitest';
import { Draft } from '../../../sim/database/model/database.ts';
import { execute } from '../../../sim/database/model/execute.ts';
import { Generator } from '../../../sim/database/model/generator.ts';
import { bytesOf } from '../../../sim/database/model/reply.ts';
import { commandsIn, isWords, type Request, wireOf } from '../../../sim/database/model/request.ts';
import { FAMILIES, parse } from '../../../sim/database/model/table.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import type { ShardClient } from '../../shards/rig.ts';
import { StandbyRig } from './rig.ts';

const ROUNDS = 2;
const END = 'the-last-reply';
const REQUESTS = 30;
/** Their replies depend on a clock, on chance, or on the node that holds a cursor. */
const UNSTABLE =
  /^(H?P?TTL|RANDOMKEY|.RANDMEMBER|HRANDFIELD|XINFO|XPENDING|SCAN|PUBLISH|SPUBLISH|DUMP|FT\.PROFILE)\b|WITHCURSOR/;

function ask(rig: StandbyRig, client: ShardClient, { database, action }: Request): string {
  // Each node has its own cache of scripts.
  const withSources: Request['action'] = JSON.parse(
    JSON.stringify(action).replaceAll('"verb":"EVALSHA', '"verb":"EVAL'),
  );
  const commands = wireOf({ database, action: withSources }).map((words) => words.map(bytesOf));
  client.send(`SELECT ${database}`, ...commands, `ECHO ${END}`);
  let replies = '';
  for (let ms = 0; !replies.includes(END); ms++) {
    if (ms > 30_000) throw new Error('no reply');
    rig.run(1);
    replies += client.raw.take();
  }
  return replies;
}

it.each([
  [1, 2],
  [3, 3],
])('gives the same replies with %i shards in RESP%i', (shards, protocol) => {
  const rig = new StandbyRig(shards);
  rig.catchUp();
  const [primary, standby] = [rig.client(), rig.reader()];
  for (const client of [primary, standby]) client.raw.ask(`HELLO ${protocol}\r\n`, 10);
  const compared = new Set<string>();
  for (const family of FAMILIES.filter(({ type }) => type !== null)) {
    let records: Draft['base'] = new Map();
    const nowMs = () => Math.floor(rig.following.clock.wallMs());
    const latest = () =>
      new Draft(records, { nowMs, expiredThroughMs: nowMs, revision: () => 1, chosen: [] });
    const generator = new Generator({
      random: new SimRandom(`${family.name} ${shards}`),
      latest,
      without: ['blocks', 'random', 'publishes', ...(shards > 1 ? (['unsplit'] as const) : [])],
      chosen: [family],
    });
    expect(primary.ask('FLUSHALL')).toBe('OK');
    for (let round = 0; round < ROUNDS; round++) {
      const reads: Request[] = [];
      for (let count = 0; count < REQUESTS; count++) {
        const request = generator.request('driver');
        const draft = latest();
        execute({ database: request.database, action: request.action }, draft, 'one');
        for (const one of [request, ...generator.inspection()]) {
          const commands = commandsIn(one.action);
          if (commands.every((words) => parse(words).row.access === 'read')) {
            if (!commands.some((words) => UNSTABLE.test(words.join(' ')))) reads.push(one);
            continue;
          }
          // Some only read with these arguments, as SORT does without STORE.
          if (isWords(one.action) && !ask(rig, standby, one).startsWith('+OK\r\n-')) reads.push(one);
          ask(rig, primary, one);
        }
        records = draft.records();
      }
      rig.catchUp();
      for (const read of reads) {
        const both = () => [ask(rig, standby, read), ask(rig, primary, read)];
        let [got, wanted] = both();
        // A key may have expired since the moment.
        for (let again = 0; again < 2 && got !== wanted; again++) {
          rig.catchUp();
          [got, wanted] = both();
        }
        expect(got, JSON.stringify(read.action)).toBe(wanted);
        for (const [verb] of commandsIn(read.action)) compared.add(verb);
      }
    }
  }
  expect(compared.size).toBeGreaterThan(50);
});
