/** The connection of `top`, against a scripted node. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { itemsOf, textOf } from '../../src/display/replies.ts';
import { CommandQueue } from '../../src/tools/console/top/link.ts';

it('the command queue sends USE only when the bucket or connection changes, and never resends a command', async () => {
  const received: string[] = [];
  const server = createServer((socket) => {
    const reader = new ReplyReader();
    socket.on('data', (bytes: Buffer) => {
      reader.push(bytes);
      for (let next = reader.next(); next !== null; next = reader.next()) {
        const command = itemsOf(next).map(textOf).join(' ');
        received.push(command);
        if (command === 'DROP') socket.destroy();
        else socket.write(command === 'USE secret' ? '-NOPERM no\r\n' : '+OK\r\n');
      }
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const queue = new CommandQueue({ host: '127.0.0.1', port: (server.address() as AddressInfo).port }, {});
  onTestFinished(() => {
    queue.close();
    server.close();
  });
  const asked = [
    ['A', 'b'],
    ['B', 'secret'],
    ['C', 'b'],
    ['DROP', 'b'],
    ['D', 'b'],
    ['E', 'default'],
  ];
  const outcomes = asked.map(([verb, bucket]) => queue.ask([verb], bucket).then(textOf, ({ code }) => code));
  expect(await Promise.all(outcomes)).toEqual(['OK', 'REPLY', 'OK', 'CONNECTION', 'OK', 'OK']);
  expect(received).toEqual(['USE b', 'A', 'USE secret', 'C', 'DROP', 'USE b', 'D', 'USE default', 'E']);
});
