/** Which commands share a run, and how much memory one connection can use. */
import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Connection } from '../../src/io/network.ts';
import type { RequestBatch } from '../../src/kv/operations/request_batch.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import type { Session } from '../../src/server/frontends/resp/session.ts';
import { loneFrontends } from './lone_frontends.ts';
import { ServerRig } from './rig.ts';

const MIB = 1024 * 1024;

/** A session whose runs wait until the test answers them. */
class Waiting {
  /** The run in flight. */
  run: RequestBatch = [];
  written = '';
  isPaused = false;
  readonly connection = {
    bufferedBytes: 0,
    write: (bytes: Uint8Array) => {
      this.written += fromUtf8(bytes);
    },
    pause: () => {
      this.isPaused = true;
    },
    resume: () => {
      this.isPaused = false;
    },
  };
  readonly session: Session;
  #done: (results: readonly Result[]) => void = () => {};
  #later: (() => void)[] = [];

  constructor() {
    const route = (run: RequestBatch, done: (results: readonly Result[]) => void): void => {
      expect(this.run).toEqual([]);
      this.run = run;
      this.#done = done;
    };
    this.session = loneFrontends((task) => this.#later.push(task), { route }).openSession(
      this.connection as unknown as Connection,
    );
  }

  ask(text: string): string[] {
    this.session.onData(utf8(text));
    return this.types;
  }

  get types(): string[] {
    return this.run.map(({ type }) => type);
  }

  /** Answers the run in flight, and returns the request types of the next run. */
  answer(result: Result = { type: 'ok' }): string[] {
    const results = this.run.map(() => result);
    this.run = [];
    this.#done(results);
    for (const task of this.#later.splice(0)) task();
    return this.types;
  }
}

describe('the commands of a connection', () => {
  it('share a batch whether they read, write, run a script or end a transaction', () => {
    expect(new Waiting().ask('GET a\nSET a 1\nMULTI\nINCR a\nEXEC\nEVAL return 0\nGET a\n')).toEqual([
      'get',
      'set',
      'transaction',
      'script',
      'get',
    ]);
  });

  it('share no batch if they read at different levels, even with a refused write between them', () => {
    const rig = new Waiting();
    expect(rig.ask('READ LEASE GET a\nEVALSHA 0 0\nGET a\nSET a 1\nREAD LEASE GET a\n')).toEqual(['get']);
    expect(rig.answer()).toEqual(['get', 'set']);
    expect(rig.answer()).toEqual(['get']);
  });

  it('share no batch with a write if they are stale reads or scans', () => {
    const rig = new Waiting();
    expect(rig.ask('DEL b\nPING\nREAD STALE GET a\nSET a 1\nREAD STALE GET a\nDBSIZE\nGET d\n')).toEqual([
      'delete',
    ]);
    expect(rig.answer()).toEqual(['get']);
    expect(rig.answer()).toEqual(['set']);
    expect(rig.answer()).toEqual(['get']);
    expect(rig.answer()).toEqual(['count']);
    expect(rig.answer()).toEqual(['get']);
    expect(rig.answer()).toEqual([]);
  });

  it('are answered in order and in one write, including local commands', () => {
    const rig = new Waiting();
    rig.ask('PING\nSET a 1\nECHO x\nNONSENSE\nSET b 1\n');
    expect(rig.written).toBe('');
    rig.answer();
    expect(rig.written).toMatch(/^\+PONG\r\n\+OK\r\n\$1\r\nx\r\n-ERR .*\r\n\+OK\r\n$/);
  });

  it('that arrive while a batch is in flight form the next batch', () => {
    const rig = new Waiting();
    expect(rig.ask('SET a 1\n')).toEqual(['set']);
    for (let n = 0; n < 3; n++) rig.ask('SET b 1\n');
    expect(rig.types).toEqual(['set']);
    expect(rig.answer()).toEqual(['set', 'set', 'set']);
  });

  it.each(['FLUSH', 'MERGE'])('do not execute a %s that was refused inside MULTI', (verb) => {
    const rig = new Waiting();
    rig.ask(`MULTI\n${verb}\n`);
    expect(rig.written).toBe(`+OK\r\n-ERR '${verb.toLowerCase()}' is not allowed in a transaction\r\n`);
  });

  it('are executed before the connection of a finished client is closed', () => {
    const rig = new Waiting();
    let closed = 0;
    Object.assign(rig.connection, { close: () => closed++ });
    rig.ask('SET a 1\nREAD STALE GET a\n');
    rig.session.onEnd();
    expect([rig.answer(), closed]).toEqual([['get'], 0]);
    expect([rig.answer(), closed]).toEqual([[], 1]);
  });
});

describe('the memory of a connection', () => {
  it('is bounded by the number and the bytes of the commands in a batch', () => {
    const rig = new Waiting();
    expect(rig.ask('SET k v\n'.repeat(1500))).toHaveLength(1024);
    expect(rig.answer()).toHaveLength(476);
    rig.answer();
    expect(rig.ask(`SET k ${'v'.repeat(0.4 * MIB)}\n`.repeat(5))).toHaveLength(2);
    expect(rig.answer()).toHaveLength(2);
    expect(rig.answer()).toHaveLength(1);
    rig.answer();
    expect(rig.ask(`SET k ${'v'.repeat(5 * MIB)}\n`.repeat(2))).toHaveLength(1);
  });

  it('is bounded when keys are long', () => {
    expect(new Waiting().ask(`GET ${'k'.repeat(MIB / 16)}\n`.repeat(40))).toHaveLength(16);
  });

  const long = 'v'.repeat(0.6 * MIB);
  const keys = Array.from({ length: 10 }, (_none, at) => `${at}`.padEnd(64 * 1024, 'k')).join(' ');
  it.each([
    `APPEND k ${long}`,
    `SETX k IFEQ ${long} VALUE v`,
    `JSET k a "${long}"`,
    `TXN IF VALUE k = ${long} THEN`,
    `TXN THEN 4 JSET k a "${long}"`,
    `SESSION DO 7 1 JSET k a "${long}"`,
    `MGET ${keys}`,
    `MSETNX ${keys}`,
    `TXN THEN 11 DEL ${keys}`,
    `READ LEASE MGET ${keys}`,
  ])('counts the bytes of every argument (%#)', (line) => {
    expect(new Waiting().ask(`${line}\n`.repeat(8))).toHaveLength(1);
  });

  it('is bounded for writes that return values, whose batches shrink after large replies', () => {
    const rig = new Waiting();
    const answers: [bytes: number, next: number][] = [
      [1, 5],
      [16 * MIB, 1],
      [1, 1],
    ];
    expect(rig.ask('GETDEL k\n'.repeat(3000))).toHaveLength(4);
    for (const [bytes, next] of answers) {
      expect(rig.answer({ type: 'value', value: new Uint8Array(bytes) })).toHaveLength(next);
    }
    while (rig.run.length > 0) rig.answer({ type: 'value', value: new Uint8Array(1) });
    expect(rig.ask('GETDEL k\n'.repeat(1000))).toHaveLength(128);
  });

  it('includes only a little of the input that follows the current batch', () => {
    const rig = new Waiting();
    rig.ask('SET k v\n');
    rig.ask(`SET k ${'v'.repeat(10_000)}\n`);
    expect(rig.isPaused).toBe(false);
    rig.ask(`SET k ${'v'.repeat(60_000)}\n`);
    expect(rig.isPaused).toBe(true);
    rig.answer();
    expect([rig.isPaused, rig.run.length]).toEqual([false, 2]);
  });

  it('stops growing while the client does not read its replies', () => {
    const rig = new Waiting();
    rig.connection.bufferedBytes = 16 * MIB;
    expect(rig.ask('GET k\n')).toEqual([]);
    rig.connection.bufferedBytes = 0;
    rig.session.onDrain();
    expect(rig.types).toEqual(['get']);
  });
});

describe('a pipeline of long answers', () => {
  it('is answered whole and in order', () => {
    const rig = new ServerRig(3);
    rig.leader();
    rig.run(200);
    const client = rig.connect(2);
    const value = 'v'.repeat(3 * MIB);
    expect(client.ask(`SET long ${value}\nSET short s\n`, 3000)).toBe('+OK\r\n+OK\r\n');
    const asked = Array.from({ length: 24 }, (_none, at) => (at % 8 === 7 ? 'short' : 'long'));
    const reply = (key: string): string =>
      key === 'long' ? `$${value.length}\r\n${value}\r\n` : '$1\r\ns\r\n';
    const answered = client.ask(asked.map((key) => `GET ${key}\n`).join(''), 5000);
    expect(answered === asked.map(reply).join('')).toBe(true);
  });
});

describe('a connection that asks for error codes', () => {
  const NO_LEADER: Result = { type: 'error', code: 'unavailable', message: 'no leader' };
  const LOST: Result = { type: 'error', code: 'unknown', message: 'the leader was lost' };
  const WRONG: Result = { type: 'error', code: 'invalid', message: 'not an integer' };

  it('gets them until it turns them off, even within one batch of commands', () => {
    const rig = new Waiting();
    rig.ask('SET k v\nERRORS CODES\nSET k v\nERRORS PLAIN\nSET k v\n');
    rig.answer(NO_LEADER);
    expect(rig.written.match(/-\w+/g)).toEqual(['-TRYAGAIN', '-UNAVAILABLE', '-TRYAGAIN']);
  });

  it('gets them for failures at any depth of a reply, but not for invalid commands', () => {
    const rig = new Waiting();
    rig.ask('SET k v\n');
    rig.answer(NO_LEADER);
    rig.ask('ERRORS CODES\nSET k v\n');
    rig.answer(LOST);
    expect(rig.ask('MGET k\n')).toEqual(['tick']);
    rig.answer({ type: 'ok' });
    rig.answer({ type: 'list', items: [NO_LEADER, WRONG] });
    rig.ask('ERRORS PLAIN\nSET k v\n');
    rig.answer(NO_LEADER);
    rig.ask('ERRORS LOUD\n');
    expect(rig.written.split('\r\n')).toEqual([
      '-TRYAGAIN no leader',
      '+OK',
      '-UNKNOWN unknown outcome: the leader was lost',
      '*2',
      '-UNAVAILABLE no leader',
      '-ERR not an integer',
      '+OK',
      '-TRYAGAIN no leader',
      "-ERR 'LOUD' is not CODES or PLAIN",
      '',
    ]);
  });
});
