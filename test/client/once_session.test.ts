/** The exactly-once client when its session expires. Real server code answers, on a clock that the test advances. */
import { createServer, type Server, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { OnceClient, type OnceOptions } from '../../src/client/once_client.ts';
import { OnceWriter } from '../../src/client/once_writer.ts';
import { NODE_SEAMS } from '../../src/client/seams.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import type { ConnectionHandler } from '../../src/io/network.ts';
import { ServerRig } from '../server/rig.ts';

const HOST = '127.0.0.1';
const IDLE_MS = 10_000;
/** The client's first command on each connection. */
const ERRORS_CODES = '*2\r\n$6\r\nERRORS\r\n$5\r\nCODES\r\n';

/** A loopback port in front of a simulated node, which answers synchronously. */
class Door {
  readonly rig = new ServerRig(1);
  /** Faults for the next commands. Later commands are answered normally. */
  readonly fates: ('lose the answer' | 'lose the command' | 'refuse')[] = [];
  port = 0;
  readonly #server: Server;

  constructor() {
    this.rig.leader();
    this.#server = createServer((socket) => {
      const client = this.rig.connect(1);
      socket.on('data', (bytes: Buffer) => {
        // ERRORS CODES may arrive alone, or together with the first command.
        const isAboutErrors = bytes.includes('ERRORS');
        if (isAboutErrors) socket.write(client.ask(bytes.subarray(0, ERRORS_CODES.length)));
        const command = isAboutErrors ? bytes.subarray(ERRORS_CODES.length) : bytes;
        if (command.length > 0) this.#onCommand(socket, () => client.ask(command, 200));
      });
      socket.on('error', () => {});
    });
  }

  async open(): Promise<this> {
    await new Promise<void>((resolve) => this.#server.listen(0, HOST, resolve));
    const address = this.#server.address();
    this.port = typeof address === 'object' && address !== null ? address.port : 0;
    return this;
  }

  close(): void {
    this.#server.close();
  }

  client(options: Partial<OnceOptions> = {}): OnceClient {
    return new OnceClient({ addresses: [{ host: HOST, port: this.port }], idleMs: IDLE_MS, ...options });
  }

  /** Reads the key directly from the node. */
  get(key: string): string {
    return this.rig.connect(1).ask(`GET ${key}\n`);
  }

  #onCommand(socket: Socket, execute: () => string): void {
    const fate = this.fates.shift();
    if (fate === 'refuse') socket.write('-ERR no leader\r\n');
    else if (fate === 'lose the command') socket.destroy();
    else {
      const answer = execute();
      if (fate === undefined) socket.write(answer);
      else {
        socket.destroy();
        // Let the session expire. The client learns of it with its next write.
        this.rig.run(IDLE_MS + 1000);
      }
    }
  }
}

describe('the exactly-once client, after its session has expired,', () => {
  let door: Door | null = null;

  afterEach(() => {
    door?.close();
  });

  const one = { type: 'integer', value: 1 };
  const two = { type: 'integer', value: 2 };

  it('continues in a new session', async () => {
    door = await new Door().open();
    const client = door.client();
    expect(await client.write('INCR', 'n')).toEqual(one);
    door.rig.run(IDLE_MS + 1000);
    expect(await client.write('INCR', 'n')).toEqual(two);
    await client.close();
  });

  it('resends a refused or unsent write in the new session', async () => {
    door = await new Door().open();
    const client = door.client();
    expect(await client.write('INCR', 'n')).toEqual(one);
    door.rig.run(IDLE_MS + 1000);
    door.fates.push('refuse', 'refuse');
    expect(await client.write('INCR', 'n')).toEqual(two);
    await client.close();
  });

  it.each(['lose the answer', 'lose the command'] as const)(
    'reports an unknown outcome for an unanswered write, and does not resend it: %s',
    async (fate) => {
      door = await new Door().open();
      const client = door.client();
      expect(await client.write('INCR', 'n')).toEqual(one);
      if (fate === 'lose the command') door.rig.run(IDLE_MS + 1000);
      door.fates.push(fate);
      await expect(client.write('INCR', 'n')).rejects.toMatchObject({
        code: 'CONNECTION',
        message: expect.stringMatching(/^unknown outcome: session \d+ has expired before .* was answered: /),
      });
      const isDone = fate === 'lose the answer';
      expect(door.get('n')).toBe(isDone ? '$1\r\n2\r\n' : '$1\r\n1\r\n');
      expect(await client.write('INCR', 'n')).toEqual({ type: 'integer', value: isDone ? 3 : 2 });
      await client.close();
    },
  );

  it('reports no unknown outcome after a long idle time with a dead connection', async () => {
    door = await new Door().open();
    let idleMs = 0;
    const { network, clock } = NODE_SEAMS;
    const later = {
      after: (ms: number, task: () => void) => clock.after(ms, task),
      later: (task: () => void) => clock.later(task),
      monotonicMs: () => clock.monotonicMs() + idleMs,
    };
    const addresses = [{ host: HOST, port: door.port }];
    const writer = new OnceWriter(
      { addresses, timeoutMs: 30_000, idleMs: IDLE_MS },
      { network, clock: later },
    );
    const increment = (): Promise<unknown> =>
      new Promise((resolve) => writer.write(['INCR', 'n'], (outcome) => resolve(outcome)));
    expect(await increment()).toEqual({ ok: true, value: one });
    idleMs = IDLE_MS + 1000;
    door.rig.run(idleMs);
    door.fates.push('lose the command');
    expect(await increment()).toEqual({ ok: true, value: two });
    await new Promise<void>((resolve) => writer.close(resolve));
  });
});

it('a write that has timed out cannot take effect after the next one', () => {
  const rig = new ServerRig(1);
  rig.leader();
  /** While it is set, it gets what the client sends. */
  let delayed: Uint8Array[] | null = null;
  const connect = (_address: unknown, handler: ConnectionHandler) => {
    const connection = rig.dial(1, handler);
    const write = connection.write.bind(connection);
    connection.write = (bytes) => (delayed === null ? write(bytes) : delayed.push(bytes) > 0);
    return connection;
  };
  const options = { addresses: [{ host: HOST, port: 1 }], timeoutMs: 1000, idleMs: 60_000 };
  const writer = new OnceWriter(options, { network: { connect }, clock: rig.machine(1).clock });
  const outcomes: boolean[] = [];
  const set = (value: string): void => {
    writer.write(['SET', 'k', value], ({ ok }) => outcomes.push(ok));
    rig.run(3000);
  };
  set('zero');
  delayed = [];
  set('first');
  const late = delayed.filter((bytes) => fromUtf8(bytes).includes('first'));
  delayed = null;
  set('second');
  expect(outcomes).toEqual([true, false, true]);
  expect(rig.connect(1).ask(late[0])).toContain('is not open');
  expect(rig.connect(1).ask('GET k\n')).toBe('$6\r\nsecond\r\n');
});
