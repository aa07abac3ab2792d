import crypto from 'node:crypto';
import fs from 'node:fs';
import zlib from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { type Lab, playLab } from '../../../sim/index.ts';
import { counterLab } from './counter_lab.ts';

const FILE = new URL(import.meta.url);

async function failureOf(use: () => unknown, tolerate: NonNullable<Lab['tolerate']> = []) {
  const lab = { ...counterLab(), faults: {}, stormMs: 100, calmMs: 0, tolerate };
  const perform: typeof lab.perform = async (op, { ask }) => {
    const answer = await ask('machine1', op);
    void use();
    return answer;
  };
  return (await playLab({ ...lab, perform }, '1')).failure;
}

describe('the guard of determinism', () => {
  it.each<[string, () => unknown]>([
    ['Date.now() uses real time', () => Date.now()],
    ['new Date() uses real time', () => new Date()],
    ['performance.now() uses real time', () => performance.now()],
    ['process.hrtime.bigint() uses real time', () => process.hrtime.bigint()],
    ['setTimeout or setInterval uses real time', () => setInterval(() => expect.unreachable(), 20)],
    ['setTimeout or setInterval uses real time', () => AbortSignal.timeout(5)],
    ['setImmediate uses real time', () => setImmediate(() => {})],
    ['Math.random() uses real randomness', () => Math.random()],
    ['crypto.randomUUID() uses real randomness', () => crypto.randomUUID()],
    [
      'crypto.getRandomValues() uses real randomness',
      () => globalThis.crypto.getRandomValues(new Uint8Array(1)),
    ],
    ['fs.statSync() uses real I/O', () => fs.statSync(FILE)],
    ['FSREQPROMISE uses real I/O', () => fs.promises.stat(FILE)],
    ['ZLIB uses real I/O', () => zlib.gzip('', () => {})],
  ])('reports that %s, with the line of the call', async (message, use) => {
    const failure = await failureOf(use);
    expect(failure).toMatchObject({ check: 'determinism', message: expect.stringContaining(message) });
    const line = Number(/guard[.\w]*\.ts:(\d+)/.exec(failure?.message.split('\n')[1] ?? '')?.[1]);
    const lines = fs.readFileSync(FILE, 'utf8').split('\n');
    expect(lines.slice(line - 2, line).join()).toContain(message);
  });

  it('watches the drawing of operations too', async () => {
    const { failure } = await playLab(
      { ...counterLab(), draw: () => ({ type: String(Math.random()) }) },
      '1',
    );
    expect(failure?.message).toMatch(/^Math\.random\(\) uses/);
  });

  it('allows what is deterministic or tolerated', async () => {
    const harmless = () => [
      new Date(0),
      crypto.createHash('sha256').digest(),
      zlib.gzipSync(''),
      queueMicrotask(() => {}),
    ];
    expect(await failureOf(harmless)).toBeNull();
    expect(await failureOf(() => new Date(), ['time'])).toBeNull();
    expect(await failureOf(() => Math.random(), ['time'])).not.toBeNull();
  });

  it('restores all that it has wrapped', async () => {
    const globals = () => [
      Date,
      Date.now,
      Math.random,
      performance.now,
      fetch,
      fs.statSync,
      process.hrtime.bigint,
    ];
    const [before, listeners] = [globals(), process.listeners('unhandledRejection')];
    await failureOf(() => Date.now());
    expect(globals().map((now, at) => now === before[at])).not.toContain(false);
    expect(process.listeners('unhandledRejection')).toEqual(listeners);
  });
});
