import { once } from 'node:events';
import { existsSync } from 'node:fs';
import net, { type AddressInfo, createServer } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import threads from 'node:worker_threads';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Lab } from '../../../sim/lab/lab.ts';
import { recordLab } from '../../../sim/lab/record_lab.ts';
import { settingsOf } from '../../../sim/lab/settings.ts';
import { formatTranscript } from '../../../sim/report/transcript.ts';
import { IS_LONG } from '../../long.ts';
import { played, program, written } from './programs.ts';

const STAYS = 'setInterval(() => {}, 3_600_000);';
const SERVER = `import http from 'node:http';
  http.createServer((request, response) => request.url === '/silent' || response.end(process.env.HOSTNAME)).listen(80);`;

describe('a process', () => {
  it('has its own modules, globals and environment in each life', async () => {
    const file = written({
      'main.cjs': `console.log(require('./count.cjs').n++, globalThis.mark, process.env.MARK, process.env.PATH, process.env.GIVEN);
        globalThis.mark = process.env.MARK = 1; if (typeof sloppy !== 'undefined' || require('events').defaultMaxListeners++ > 10) throw 1; sloppy = 1; ${STAYS}`,
      'count.cjs': 'exports.n = 0',
    });
    const { stdout } = await played({
      processes: { app: { file, count: 2, env: { GIVEN: 7 } } },
      disturb: async ({ printed, crash }) => crash((await printed('0')).host),
    });
    expect(stdout).toEqual(Array(3).fill('0 undefined undefined undefined 7'));
    expect(globalThis).not.toHaveProperty('mark');
  });

  it('takes time and randomness from the seed', async () => {
    const app = program(`import c from 'node:crypto';
      for (const value of [Math.random(), c.randomUUID(), crypto.randomUUID(), c.randomInt(1e9), c.randomBytes(8), crypto.getRandomValues(new Uint32Array(1)), process.pid]) console.log(value);
      console.error(await (await import('fs/promises')).readFile('/proc/self/stat', 'utf8').catch(() => {}));
      console.error(Intl.DateTimeFormat('en', { fractionalSecondDigits: 3 }).format(), new Date(), performance.now(), process.hrtime(), new Error().stack);`);
    const [first, again, other] = await Promise.all(
      ['1', '1', '2'].map((seed) => played({ processes: { app } }, seed)),
    );
    expect(first.failure).toBeNull();
    expect(again).toEqual(first);
    expect(other.stdout.filter((line) => first.stdout.includes(line))).toEqual([]);
  });

  it('is killed between two callbacks, without its handlers', async () => {
    const app = program(
      "process.on('exit', console.log); console.log('first'); await new Promise(setImmediate); console.log('second')",
    );
    const { stdout } = await played({
      processes: { app },
      disturb: async ({ printed, crash }) => crash((await printed(/^f/)).host),
    });
    expect(stdout).toEqual(['first', 'first', 'second', '0']);
  });

  it('sees time pass during a pause', async () => {
    const app = program(
      "console.log('waits'); setTimeout(() => console.log(Math.round(performance.now())), 10)",
    );
    const { stdout } = await played({
      processes: { app },
      disturb: async ({ printed, pause }) => pause((await printed('waits')).host, 700),
    });
    expect(stdout).toEqual(['waits', '700']);
  });

  it.each([
    ['', 'app1 exits with code 143'],
    ["process.on('SIGTERM', () => setTimeout(process.exit, 50))", 'app1 exits with code 0'],
    ["process.on('SIGTERM', () => {})", 'app1 crashes'],
  ])('gets SIGTERM with the handler "%s"', async (handler, ending) => {
    const { events, failure } = await played({
      processes: { app: program(`console.log('up'); ${STAYS} ${handler}`) },
      disturb: async ({ printed, stop }) => stop((await printed('up')).host, 1_000_000),
    });
    expect([failure, ...events]).toEqual([null, 'app1 gets SIGTERM', ending, 'app1 starts again']);
  });

  it('fails the run by an uncaught error, unless it may restart', async () => {
    const file = program("console.log('up');\nsetTimeout(() => missing, 3000)");
    expect((await played({ processes: { app: file } })).failure?.message).toMatch(
      /^app1: ReferenceError: missing .*\n.*main.mjs:2:/,
    );
    expect(await played({ processes: { app: { file, restart: 'on-failure' } } })).toMatchObject({
      failure: null,
      stdout: ['up', 'up', 'up'],
    });
  });

  it('finds a vanished peer by keep-alive', async () => {
    const app = program(`import net from 'node:net';
      for (let i = 0; i < 20; i++) net.connect(80, 'web').setKeepAlive(true, 2000).on('error', () => {}).on('close', () => console.log('closed'))`);
    const { lines } = await played({
      processes: { web: program(SERVER), app },
      disturb: ({ sleep, crash }) => sleep(100).then(() => crash('web1')),
    });
    expect(lines).toHaveLength(20);
    expect(lines[19].atMs).toBeGreaterThan(2000);
  });

  it.each([
    ['a node', {}],
    ['the proxy', { proxy: true }],
  ])('is dropped by the keep-alive of %s once it has vanished', async (_server, cluster) => {
    const app = program(`import net from 'node:net';
      for (let i = 0; i < 20; i++) net.connect(process.env.REDIS_PORT, process.env.REDIS_HOST).resume().write('SUBSCRIBE news\\r\\n')`);
    const subscribers: number[] = [];
    const { failure } = await played({
      ...cluster,
      nodes: 1,
      processes: { app },
      stormMs: 70_000,
      async disturb({ sleep, crash, db }) {
        await sleep(1000);
        for (let round = 0; round < 2; round++) {
          crash('app1', 100);
          for (const ms of [2000, 30_000]) {
            await sleep(ms);
            const [, count] = (await db.command(['PUBSUB', 'NUMSUB', 'news'])) as unknown[];
            subscribers.push(Number(count));
          }
        }
      },
    });
    expect(failure).toBeNull();
    const withVanished = expect.toSatisfy((count) => count > 20);
    expect(subscribers).toEqual([withVanished, 20, withVanished, 20]);
  });

  it.each([
    ['for (const end = Date.now() + 5; Date.now() < end; );', /waits for the clock/],
    [Buffer.from('\uFEFFconsole.log(1)', 'utf16le'), /main.js: save it as UTF-8/],
    ['\nlet = = 1', /main.js: Unexpected token \(2:6\)/],
    ['', /tested nothing/],
  ])('names the mistake in program %#', async (text, message) => {
    expect((await played({ processes: { app: written({ 'main.js': text }) } })).failure?.message).toMatch(
      message,
    );
  });

  if (IS_LONG)
    it('leaves no memory behind in 1,000 restarts', async () => {
      setFlagsFromString('--expose-gc');
      const collect = runInNewContext('gc');
      const app =
        program(`${SERVER} ${STAYS} import { AsyncLocalStorage } from 'node:async_hooks'; import dc from 'node:diagnostics_channel';
      globalThis.ballast = Array(20_000).fill(0.5); dc.subscribe('a', () => {}); new AsyncLocalStorage().enterWith(ballast);
      import net from 'node:net'; net.connect(81, 'web').on('data', () => ballast);
      fetch('http://localhost/silent');  await fetch('http://localhost'); await fetch('http://web'); console.log('up');`);
      // This server never writes, so it keeps the connections of clients that died without a word.
      const web = program(
        `${SERVER} import net from 'node:net'; net.createServer((socket) => socket.on('error', () => {})).listen(81);`,
      );
      const bytes: number[] = [];
      const { failure } = await played({
        processes: { web, app },
        stormMs: 100_000,
        async disturb({ printed, crash }) {
          for (let life = 1; life <= 1200; life++) {
            crash((await printed('up')).host, 1);
            if (life % 1000 === 200) bytes.push(collect() ?? process.memoryUsage().heapUsed);
          }
        },
      });
      expect(failure).toBeNull();
      // The ballast of all lives is 160 MB.
      expect(bytes[1] - bytes[0]).toBeLessThan(8_000_000);
    });
});

describe('what is not simulated', () => {
  it.each([
    ["require('child_process').execFileSync(process.execPath, ['-v'])", 'child_process.execFileSync'],
    ["new (require('worker_threads').BroadcastChannel)('a')", 'worker_threads.BroadcastChannel'],
    ["require('fs').watch(path)", 'fs.watch'],
    ["require('fs/promises').mkdtempDisposable(path)", 'fs.promises.mkdtempDisposable'],
    ["require('tls').connect(path)", 'net.connect to a Unix socket'],
    ["require('https').get({ socketPath: path })", 'net.connect to a Unix socket'],
    ["require('net').connect(path)", 'net.connect to a Unix socket'],
    ["require('dgram').createSocket('udp4')", 'dgram.createSocket'],
    ["require('crypto').createDiffieHellman(512)", 'crypto.generatePrime'],
    ...('BoundSocket' in net
      ? [["new (require('net').BoundSocket)({ host: '127.0.0.1' })", 'net.BoundSocket']]
      : []),
    ...('locks' in threads
      ? [["require('worker_threads').locks.query()", 'worker_threads.locks.query']]
      : []),
  ])('fails the run even if it is caught: %s', async (call, name) => {
    const app = written({
      'main.cjs': "require('@some/library')",
      'node_modules/@some/library/index.js': `const path = process.argv[1] + '.made'; try { ${call} } catch {}`,
    });
    const { failure } = await played({ processes: { app } });
    expect(failure?.message).toContain(
      `app1: the package @some/library calls ${name}, which is not simulated`,
    );
    expect(existsSync(`${app}.made`)).toBe(false);
  });

  it('includes the real network', async () => {
    const server = createServer((socket) => socket.end()).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const app = program(`import net from 'net'; import http from 'http';
      const [url, log] = ['http://127.0.0.1:${port}', (error) => console.log((error.cause ?? error).code)];
      fetch(url).catch(log);
      for (const one of [net.connect(${port}), http.get(url, { agent: false }), http.get(url, { agent: new http.Agent() })]) one.on('error', log);`);
    expect((await played({ processes: { app } })).stdout).toEqual(Array(4).fill('ECONNREFUSED'));
  });
});

describe('a lab with processes', () => {
  it('has clients that fetch from any host of a name, through all faults', async () => {
    const answers = new Set();
    const { failure, events } = await played({
      processes: { web: { file: program(SERVER), count: 2 } },
      faults: {
        processCrashEveryMs: 4000,
        processPauseEveryMs: 4000,
        processStopEveryMs: 4000,
        processDisconnectEveryMs: 4000,
        others: 'drawn',
      },
      stormMs: 20_000,
      draw: () => 'get',
      perform: async (_op, { fetch }) => void answers.add(await (await fetch('http://web')).text()),
    });
    expect([failure, answers]).toEqual([null, new Set(['web1', 'web2'])]);
    for (const fault of ['crashes', 'pauses', 'gets SIGTERM', 'cut off'])
      expect(events.join()).toMatch(new RegExp(`web. ${fault}`));
  });

  it('stops when `always` fails, and waits for `eventually`', async () => {
    const processes = { app: program("setInterval(console.log, 1000, 'tick')") };
    const early = await played({ processes, always: ({ output }) => output.length !== 2 });
    expect([early.failure?.check, early.stdout.length]).toEqual(['always', 2]);
    expect(
      (await played({ processes, eventually: ({ output }) => output.length === 15 })).failure,
    ).toBeNull();
    expect(
      (await played({ processes, eventually: ({ output }) => output.length === 18 })).failure?.check,
    ).toBe('eventually');
  });

  it.each<[string, Lab]>([
    ['eventually', { eventually: ({ output }) => output.find(({ text }) => text === 'never') }],
    ['setup', { setup: ({ fetch }) => fetch('http://app') }],
    ['disturb', { disturb: ({ printed }) => printed('never') }],
    ['exception', { disturb: async ({ printed, stop }) => stop((await printed('up')).host) }],
  ])('does not pass by oversight, but fails with %s', async (check, lab) => {
    const app = program(`console.log('up'); ${STAYS} process.on('SIGTERM', () => process.exit(1))`);
    expect((await played({ ...lab, processes: { app } })).failure?.check).toBe(check);
  });

  it('reaches shards through the proxy, and records commands and output', async () => {
    const app = program(`import net from 'node:net';
      net.connect(process.env.REDIS_PORT, process.env.REDIS_HOST).end('*5 $4 MSET $1 a $1 1 $1 b $1 2 '.replaceAll(' ', '\\r\\n')).pipe(process.stdout)`);
    const check: Lab['check'] = async ({ db }) =>
      void expect(await db.command(['SHARD', 'STATUS'])).toContain('shards:4');
    const lab = { nodes: 3, shards: 4, proxy: true, faults: {}, stormMs: 0, processes: { app }, check };
    const { result, record } = await recordLab(lab, '1', {
      stormMs: 0,
      replay: '',
      commit: null,
    });
    expect(result.failure).toBeNull();
    expect(formatTranscript(record)).toMatch(/ms {2}app1 .*MSET a 1 b 2.*ms {2}app1 +\+OK\n/s);
  });

  it.each([
    [{ processes: ['a.js'] }, /processes takes an object/],
    [{ processes: { app: 'missing.js' } }, /processes.app: there is no file .*missing.js/],
    [{ processes: { client: 'a.js' } }, /another name/],
    [{ processes: { app1: 'a.js' } }, /no host name/],
    [{ processes: { app: { fle: 'a.js' } } }, /did you mean 'file'/],
    [{ processes: { app: { file: 'a.js', restart: true } } }, /restart takes one of/],
    [{ processes: { app: import.meta.url }, proxy: true }, /proxy needs nodes/],
    [{ processes: { app: import.meta.url }, clients: 2 }, /draw and perform/],
  ])('refuses definition %#', (lab, message) => {
    expect(() => settingsOf({ ...lab, check() {} } as Lab)).toThrow(message);
  });
});
