/** Consumers, lags and approximate trimming of streams, in a cluster with shards. */

import { Readable } from 'node:stream';
import { beforeAll, describe, expect, it } from 'vitest';
import { format } from '../../../sim/database/world/clients/dialect.ts';
import { type ClientReply, ReplyReader } from '../../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { STREAM_EXCHANGE } from '../../../src/kinds/stream/exchange.ts';
import type { Words } from '../../../src/protocol/kind_exchange.ts';
import { ExportRun } from '../../../src/tools/exchange/export_run.ts';
import { keyIn, type ShardClient, ShardRig } from '../../shards/rig.ts';

const [a, b] = [keyIn(0, 2, 'a'), keyIn(1, 2, 'b')];
let rig: ShardRig;
let client: ShardClient;

const fill = (...commands: string[]) =>
  client.pipeline(`DEL ${a} ${b}`, `XGROUP CREATE ${a} g 0 MKSTREAM`, ...commands);
const added = (from: number, to: number, options = '', value = 'v') =>
  Array.from({ length: to - from + 1 }, (_none, at) => `XADD ${a} ${options}${from + at} f ${value}`);
const poll = (consumer: string, options = '') => `XREADGROUP GROUP g ${consumer} ${options}STREAMS ${a} >`;

function infoOf(command: string): Record<string, number>[] {
  return client
    .ask(command)
    .map((items: unknown[]) =>
      Object.fromEntries(items.flatMap((item, at) => (at % 2 ? [] : [[item, items[at + 1]]]))),
    );
}
const consumers = () => infoOf(`XINFO CONSUMERS ${a} g`);

/** The lag before and after a group reads what trimming has left of 10 further entries. */
function lagsAroundTrimmedRead(): number[] {
  fill(...added(1, 2), poll('ann'), ...added(3, 12, 'MAXLEN 3 '));
  const [before] = infoOf(`XINFO GROUPS ${a}`);
  client.ask(poll('ann'));
  return [before.lag, infoOf(`XINFO GROUPS ${a}`)[0].lag];
}

beforeAll(() => {
  rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  client = rig.client();
});

it('leaves entries that were trimmed unread out of the lag', () => {
  expect(lagsAroundTrimmedRead()).toEqual([3, 0]);
});

describe('approximate trimming', () => {
  it.each(['MAXLEN ~ 0', 'MINID ~ 6'])('empties a short stream with %s', (trimming) => {
    fill(...added(1, 5));
    expect(client.pipeline(`XTRIM ${a} MAXLEN ~ 1`, `XTRIM ${a} ${trimming}`)).toEqual([0, 5]);
    expect(client.pipeline(`XADD ${a} MAXLEN ~ 0 9 f v`, `XLEN ${a}`)).toEqual(['9-0', 0]);
  });

  it('removes long entries a few at a time', () => {
    fill(...added(1, 40, 'MAXLEN ~ 10 ', 'v'.repeat(1000)));
    expect(client.pipeline(`XLEN ${a}`, `XTRIM ${a} MAXLEN ~ 1`)).toEqual([12, 8]);
  });
});

describe('a consumer', () => {
  it.each([poll('ann'), poll('ann', 'BLOCK 100 '), `XAUTOCLAIM ${a} g ann 99999 0`])(
    'looks alive while it repeats %s, which writes once a second',
    (command) => {
      fill();
      let writes = 0;
      const endUs = rig.scheduler.nowUs + 2_500_000;
      while (rig.scheduler.nowUs < endUs) {
        if (client.pipeline(`WATCH ${a}`, command, 'MULTI', `XLEN ${a}`, 'EXEC').at(-1) === null) writes++;
        expect(consumers()).toMatchObject([{ name: 'ann', inactive: -1 }]);
        expect(consumers()[0].idle).toBeLessThan(1200);
        rig.run(200);
      }
      expect(writes).toBe(3);
    },
  );

  it('is inactive from its last delivery on', () => {
    fill(...added(1, 1), poll('ann'));
    rig.run(3000);
    client.ask(poll('ann'));
    const [{ idle, inactive }] = consumers();
    expect([idle, inactive].map((ms) => Math.round(ms / 1000))).toEqual([0, 3]);
  });

  it('keeps its times through an export and an import', async () => {
    const askRaw = (words: Words): ClientReply | null => {
      const texts = words.map((word) => (typeof word === 'string' ? word : fromUtf8(word)));
      const reader = new ReplyReader();
      reader.push(utf8(client.raw.askUntilAnswered(format(texts, 'resp'))));
      return reader.next();
    };
    const send = async (commands: readonly Words[]) => commands.flatMap((words) => askRaw(words) ?? []);
    fill(...added(1, 1), poll('ann'));
    rig.run(2000);
    client.pipeline(poll('ann'), poll('bob'));
    rig.run(1000);
    const run = new ExportRun(STREAM_EXCHANGE.exportKey(utf8(a)), expect.unreachable);
    const records = (await Readable.from(run.pages({ send, ask: send })).toArray()).flat();
    await send(records.map(({ words }) => words));
    const times = consumers().flatMap(({ idle, inactive }) => [idle, inactive]);
    expect(times.map((ms) => Math.floor(ms / 1000))).toEqual([1, 3, 1, -1]);
  });

  it('gets its times from XGROUP SETCONSUMER', () => {
    const set = (times: string) => `XGROUP SETCONSUMER ${a} g ${times}`;
    expect(fill(set('ann 1 1'), set('ann 5000 9000'), set('bob 2000 -1'), set('bob -1 0')).slice(2)).toEqual([
      1,
      0,
      1,
      expect.stringMatching(/out of range/),
    ]);
    const times = consumers().flatMap(({ idle, inactive }) => [idle, inactive]);
    expect(times.map((ms) => Math.floor(ms / 1000))).toEqual([5, 9, 2, -1]);
  });
});
