import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it } from 'vitest';
import { NodeNetwork } from '../../src/io/node/network.ts';

it("delivers a closed peer's last bytes, even if writes to that peer fail first", async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const events = new EventTarget();
  let heard = '';
  const connection = new NodeNetwork().connect(
    { host: '127.0.0.1', port: (server.address() as AddressInfo).port },
    {
      onOpen: () => events.dispatchEvent(new Event('open')),
      onData: (bytes) => {
        heard += Buffer.from(bytes);
      },
      onEnd: () => connection.destroy(),
      onClose: () => events.dispatchEvent(new Event('close')),
    },
  );
  const [[peer]] = await Promise.all([once(server, 'connection'), once(events, 'open')]);
  server.close();
  peer.write('goodbye');
  peer.destroy();
  // The first write provokes a reset, and the second fails.
  connection.write(Uint8Array.of(1));
  connection.write(Uint8Array.of(2));
  await once(events, 'close');
  expect(heard).toBe('goodbye');
});
