/** Which error replies the exactly-once client retries. */
import { createServer, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { OnceClient } from '../../src/client/once_client.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { BEING_REBUILT, DIVERGED, LEADER_REBUILDS, LEADER_REFETCHING } from '../../src/replica/refusal.ts';

const HOST = '127.0.0.1';

describe('the exactly-once client', () => {
  let server: Server | null = null;
  let commands: string[] = [];

  afterEach(() => {
    server?.close();
    commands = [];
  });

  /**
   * A fake node that answers each command with the next of these replies. It rejects `ERRORS CODES`, as an older version
   * would.
   */
  async function nodeThatAnswers(
    replies: string[],
    toErrors = "-ERR unknown command 'ERRORS'",
  ): Promise<number> {
    const node = createServer((socket) => {
      socket.on('data', (bytes) => {
        for (const command of bytes.toString().split(/(?=\*\d+\r\n)/)) {
          const isAboutErrors = command.includes('ERRORS');
          if (!isAboutErrors) commands.push(command);
          const reply = isAboutErrors ? toErrors : (replies.shift() ?? '-ERR nothing more was expected');
          socket.write(`${reply}\r\n`);
        }
      });
    });
    server = node;
    await new Promise<void>((resolve) => node.listen(0, HOST, resolve));
    const address = node.address();
    return typeof address === 'object' && address !== null ? address.port : 0;
  }

  function textOf(result: Result): string {
    return result.type === 'error' ? `-ERR ${result.message}` : '';
  }

  it.each([
    ['can apply nothing', LEADER_REBUILDS],
    ['waits for damaged entries', LEADER_REFETCHING],
    ['is being rebuilt', BEING_REBUILT],
    ['differs from what a majority', DIVERGED],
  ])('retries when a node %s', async (words, refusal) => {
    expect(textOf(refusal)).toContain(words);
    const replies = [':7', textOf(refusal), '+OK', '+OK'];
    const client = new OnceClient({ addresses: [{ host: HOST, port: await nodeThatAnswers(replies) }] });
    expect(await client.write('SET', 'k', '1')).toEqual({ type: 'simple', text: 'OK' });
    await client.close();
    expect(replies.length).toBeLessThan(2);
  });

  it.each([
    ['UNAVAILABLE words that nobody has heard of', 2],
    ['OVERLOADED words', 2],
    ['UNKNOWN words', 2],
    ['CORRUPTION words', 1],
    ['ERR words', 1],
  ])('decides by the error code whether to retry: %s', async (refusal, times) => {
    const port = await nodeThatAnswers([':7', `-${refusal}`, '+OK', '+OK'], '+OK');
    const client = new OnceClient({ addresses: [{ host: HOST, port }] });
    const answer = times === 1 ? { type: 'error', text: refusal } : { type: 'simple', text: 'OK' };
    expect(await client.write('SET', 'k', '1')).toEqual(answer);
    await client.close();
    expect(commands.filter((command) => command.includes('SET'))).toHaveLength(times);
  });

  it('retries when a node has too many connections', async () => {
    let connections = 0;
    const port = await nodeThatAnswers([':7', '+OK', '+OK']);
    server?.on('connection', (socket: Socket) => {
      connections++;
      if (connections > 1) return;
      socket.end('-ERR too many connections: this node takes 10000 at a time\r\n');
      socket.removeAllListeners('data');
    });
    const client = new OnceClient({ addresses: [{ host: HOST, port }] });
    expect(await client.write('SET', 'k', '1')).toEqual({ type: 'simple', text: 'OK' });
    expect(connections).toBe(2);
    await client.close();
  });

  it('returns an error that a retry would not fix', async () => {
    const port = await nodeThatAnswers([':7', '-ERR not an integer', '+OK']);
    const client = new OnceClient({ addresses: [{ host: HOST, port }] });
    expect(await client.write('INCR', 'k')).toEqual({ type: 'error', text: 'ERR not an integer' });
    await client.close();
  });

  it('can be closed repeatedly, and refuses writes afterwards', async () => {
    const client = new OnceClient({ addresses: [{ host: HOST, port: await nodeThatAnswers([]) }] });
    await client.close();
    await client.close();
    await expect(client.write('SET', 'k', 'v')).rejects.toMatchObject({ code: 'CLOSED' });
  });
});
