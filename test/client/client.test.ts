/** The errors of a client whose commands get no reply. */
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { Client } from '../../src/client/client.ts';

let server: Server | null = null;

afterEach(() => {
  server?.close();
  server = null;
});

/** A client, and the server's end of its connection. */
async function connected(): Promise<{ client: Client; socket: Socket }> {
  const listening = createServer({ allowHalfOpen: true });
  server = listening;
  const accepted = new Promise<Socket>((resolve) => listening.on('connection', resolve));
  await new Promise<void>((resolve) => listening.listen(0, '127.0.0.1', resolve));
  const address = listening.address();
  if (address === null || typeof address === 'string') throw new Error('no port');
  const client = await Client.connect({ host: '127.0.0.1', port: address.port });
  return { client, socket: await accepted };
}

it('names the address once when nobody listens there', async () => {
  const { client, socket } = await connected();
  const { localPort = 0 } = socket;
  client.close();
  socket.destroy();
  await new Promise((resolve) => server?.close(resolve));
  server = null;
  await expect(Client.connect({ host: '127.0.0.1', port: localPort })).rejects.toMatchObject({
    code: 'CONNECTION',
    message: `connection with 127.0.0.1:${localPort}: connect ECONNREFUSED 127.0.0.1:${localPort}`,
  });
});

describe('a command without an answer', () => {
  it('has an unknown outcome if it was sent before the connection ended', async () => {
    const { client, socket } = await connected();
    const answer = client.command('SET', 'k', '1');
    socket.once('data', () => socket.resetAndDestroy());
    await expect(answer).rejects.toMatchObject({
      code: 'CONNECTION',
      message: 'the connection was lost before an answer came',
    });
    await expect(client.command('GET', 'k')).rejects.toMatchObject({
      code: 'CLOSED',
      message: 'not sent: the connection was lost',
    });
  });

  it('is not sent after the server has half-closed the connection', async () => {
    const { client, socket } = await connected();
    const first = client.command('GET', 'k');
    socket.once('data', () => socket.end('+OK\r\n'));
    expect(await first).toEqual({ type: 'simple', text: 'OK' });
    // The client has seen the half-close, and closes its own side.
    await once(socket, 'close');
    await expect(client.command('SET', 'k', '2')).rejects.toMatchObject({
      code: 'CLOSED',
      message: 'not sent: the server has ended the connection',
    });
  });

  it('has an unknown outcome if the server ends the connection without reading it', async () => {
    const { client, socket } = await connected();
    // More than the socket buffers hold.
    const answer = client.command('SET', 'k', new Uint8Array(64 * 1024 * 1024));
    socket.end();
    await expect(answer).rejects.toMatchObject({
      code: 'CONNECTION',
      message: 'the server has ended the connection before an answer came',
    });
    socket.destroy();
  });

  it('is not sent by a client that was closed', async () => {
    const { client } = await connected();
    client.close();
    await expect(client.command('GET', 'k')).rejects.toMatchObject({
      code: 'CLOSED',
      message: 'not sent: the client was closed',
    });
  });

  it('has an unknown outcome if the client is closed while it waits', async () => {
    const { client } = await connected();
    const answer = client.command('SET', 'k', '1');
    client.close();
    await expect(answer).rejects.toMatchObject({
      code: 'CONNECTION',
      message: 'the client was closed before an answer came',
    });
  });

  it('is not sent after a malformed reply', async () => {
    const { client, socket } = await connected();
    const answer = client.command('GET', 'k');
    socket.once('data', () => socket.write('?\r\n'));
    await expect(answer).rejects.toMatchObject({ code: 'CONNECTION' });
    await expect(client.command('GET', 'k')).rejects.toMatchObject({ code: 'CLOSED' });
  });
});
