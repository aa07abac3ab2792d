/** Import and export against a scripted node. */

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { Readable } from 'node:stream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { NODE_SEAMS } from '../../src/client/seams.ts';
import { itemsOf } from '../../src/protocol/kind_exchange.ts';
import { BucketLink } from '../../src/tools/exchange/bucket_link.ts';
import { Importer } from '../../src/tools/exchange/importer.ts';
import { readWrites } from '../../src/tools/exchange/read_writes.ts';
import { bulkOf } from '../../src/tools/exchange/record.ts';

const TIMEOUT_MS = 600_000;
const BATCH = 'TXN THEN 2 INCR a 2 INCR b';
const EXPIRED = '-ERR session 7 is not open';

/** A step is a reply, `drop` for a lost connection, or the milliseconds for which the node hangs. */
async function scripted(steps: (string | number)[]): Promise<{ link: BucketLink; heard: string[] }> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'], shouldAdvanceTime: true });
  const clock = {
    monotonicMs: () => performance.now(),
    after: (ms: number, task: () => void) => {
      const timer = setTimeout(() => queueMicrotask(task), ms);
      return { cancel: () => clearTimeout(timer) };
    },
  };
  const heard: string[] = [];
  const server = createServer((socket) => {
    const reader = new ReplyReader();
    socket.on('error', () => {});
    socket.on('data', (bytes: Buffer) => {
      reader.push(bytes);
      for (let next = reader.next(); next !== null; next = reader.next()) {
        const command = itemsOf(next).map(bulkOf).join(' ');
        const isRoutine = /^(ERRORS|USE|SESSION CLOSE)/.test(command);
        if (!isRoutine) heard.push(command);
        const step = isRoutine ? '+OK' : steps.shift();
        if (typeof step === 'number') vi.advanceTimersByTime(step);
        else if (step === 'drop') socket.destroy();
        else socket.write(`${step}\r\n`);
      }
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const addresses = [{ host: '127.0.0.1', port: (server.address() as AddressInfo).port }];
  const link = new BucketLink(
    { addresses, bucket: 'b', access: {}, timeoutMs: TIMEOUT_MS },
    { ...NODE_SEAMS, clock: { ...clock, later: (task) => void clock.after(0, task) } },
  );
  onTestFinished(() => {
    vi.useRealTimers();
    link.close();
    server.close();
  });
  return { link, heard };
}

function importTwo(link: BucketLink): Promise<string> {
  const importer = new Importer(link, expect.fail);
  const writes = readWrites(Readable.from([Buffer.from('INCR a\nINCR b')]), null);
  return importer.run(writes).then(
    () => 'done',
    (error) => importer.describeStop(error),
  );
}

it('import retries an unanswered batch with the same request number', async () => {
  const { link, heard } = await scripted([':7', 'drop', '-UNKNOWN outcome', TIMEOUT_MS / 2, '+OK']);
  expect(await importTwo(link)).toBe('done');
  expect(heard.slice(1)).toEqual(Array(4).fill(`SESSION DO 7 1 ${BATCH}`));
});

it('import replaces an expired session when no batch has an unknown outcome', async () => {
  const { link, heard } = await scripted([':7', '-UNAVAILABLE no leader', EXPIRED, ':8', '+OK']);
  expect(await importTwo(link)).toBe('done');
  expect(heard.at(-1)).toBe(`SESSION DO 8 2 ${BATCH}`);
});

it.each([[[TIMEOUT_MS]], [['drop', EXPIRED]], [['drop', '-NOPERM no']], [['-INTERNAL disk']]])(
  'import names the records whose outcome is unknown after %j',
  async (steps) => {
    const { link, heard } = await scripted([':7', ...steps]);
    expect(await importTwo(link)).toContain('Unknown, all or none: records 1 to 2 (lines 1 to 2).');
    expect(heard).toHaveLength(1 + steps.length);
  },
);

it('keeps no page of a list that is larger than 24 MiB, unless it is one element', async () => {
  const element = (mib: number) => `$${mib << 20}\r\n${'x'.repeat(mib << 20)}`;
  const { link } = await scripted([
    ['*3', element(13), element(13), element(1)].join('\r\n'),
    ['*1', element(25)].join('\r\n'),
  ]);
  const [several, one] = await link.send([
    ['LRANGE', 'l', '0', '2'],
    ['LRANGE', 'l', '3', '3'],
  ]);
  expect(several).toEqual({ type: 'error', text: expect.stringContaining('(max answer bytes)') });
  expect(itemsOf(one).map((item) => bulkOf(item)?.length)).toEqual([25 << 20]);
});
