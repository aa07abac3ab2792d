import { readdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { describe, expect, it } from 'vitest';
import { drawScenario } from '../../../sim/lab/scenario.ts';
import { encodeScenario, parseScenario } from '../../../sim/lab/scenario_file.ts';
import { settingsOf } from '../../../sim/lab/settings.ts';
import { playedWithDisk } from './played_with_disk.ts';
import { played, program, written } from './programs.ts';

const LIVES = 60;

/** Each life prints what is left of the last one's work on a file that held `old`, and does that work again. */
async function statesAfter(fault: 'crash' | 'cutPower', work: string): Promise<Set<string>> {
  const app = program(`import fs from 'node:fs';
    const syncFolder = (path = '/state') => fs.fsyncSync(fs.openSync(path));
    const left = fs.existsSync('/state') && fs.readdirSync('/state').map((name) => name + '=' + fs.readFileSync('/state/' + name));
    fs.rmSync('/state', { recursive: true, force: true }); fs.mkdirSync('/state');
    fs.writeFileSync('/state/f', 'old', { flush: true }); syncFolder();
    ${work}; console.log(String(left)); setInterval(() => {}, 1000);`);
  const { failure, stdout } = await played({
    processes: { app },
    async disturb(context) {
      for (let life = 0; life < LIVES; life++) context[fault]((await context.printed('')).host, 1);
    },
  });
  expect([failure, stdout.length]).toEqual([null, LIVES + 1]);
  return new Set(stdout.slice(1));
}

describe("a process's disk", () => {
  const replace = (flush: boolean): string =>
    `fs.writeFileSync('/state/t', 'new', { flush: ${flush} }); fs.renameSync('/state/t', '/state/f')`;

  it('keeps all that was written when only the process dies', async () => {
    expect(await statesAfter('crash', replace(false))).toEqual(new Set(['f=new']));
  });

  it('may lose or tear unsynced contents when power is lost', async () => {
    const states = [...(await statesAfter('cutPower', `${replace(false)}; syncFolder()`))];
    expect(states).toEqual(expect.arrayContaining(['f=', 'f=new', expect.stringMatching(/^f=(ne?$|.*\0)/)]));
  });

  it('may undo unsynced names, but never half of a rename', async () => {
    expect(await statesAfter('cutPower', replace(true))).toEqual(new Set(['f=old', 'f=old,t=new', 'f=new']));
  });

  it('keeps what was synced, and nothing of a sync that is still running', async () => {
    expect(await statesAfter('cutPower', `${replace(true)}; syncFolder()`)).toEqual(new Set(['f=new']));
    const running = `${replace(true)}; fs.fsync(fs.openSync('/state'), () => {})`;
    expect(await statesAfter('cutPower', running)).toContain('f=old');
  });

  it('starts with the real files, and changes neither them nor the disk of another host', async () => {
    const file = written({
      'main.cjs': `const fs = require('fs'), at = (name) => __dirname + '/' + name;
        fs.createWriteStream(at('stream'), { fs: undefined }).end();
        fs.appendFileSync(at('data/a'), '+'); fs.unlinkSync(at('data/b')); fs.renameSync(at('data'), at('moved'));
        console.log(fs.readdirSync(at('moved')).map((name) => fs.readFileSync(at('moved/' + name))).join(), fs.existsSync(at('data')))`,
      'data/a': 'a',
      'data/b': 'b',
      'data/c': 'c',
    });
    const { stdout } = await played({ processes: { app: { file, count: 2 } } });
    expect(stdout).toEqual(['a+,c false', 'a+,c false']);
    expect(readdirSync(dirname(file), { recursive: true })).toHaveLength(5);
    expect(readFileSync(`${dirname(file)}/data/a`, 'utf8')).toBe('a');
  });

  const FAULTY = `import fs from 'node:fs';
    const ask = (fault) => new Promise((resolve) => console.log(fault) ?? setTimeout(resolve, 5));
    const show = (call) => (async () => call())().then(console.log, (e) => console.log(e.code, e.errno < 0, e.syscall, e.message));`;

  it('writes what fits when it is full, and then reports ENOSPC', async () => {
    const app = program(`${FAULTY} const fd = fs.openSync('/a', 'w');
      await ask('fill');
      for (const call of [
        () => fs.statfsSync('/').bavail,
        () => fs.writeSync(fd, Buffer.alloc(5000)),
        () => fs.writeSync(fd, 'more'),
        () => fs.writeSync(fd, 'over', 0),
        () => fs.promises.copyFile('/a', '/b'),
        () => fs.rmSync('/a'),
        () => fs.promises.writeFile('/c', Buffer.alloc(5000)),
        () => ask('heal').then(() => fs.writeSync(fd, 'more')),
      ]) await show(call);`);
    const full = (call: string) => `ENOSPC true ${call} ENOSPC: no space left on device, ${call}`;
    expect((await playedWithDisk(app, 4096)).stdout.join()).toBe(
      `fill,1,4096,${full('write')},4,${full('copyfile')} '/a' -> '/b',undefined,${full('write')},heal,4`,
    );
  });

  it('reports a failed sync as EIO, and loses its bytes although the next one succeeds', async () => {
    const app = program(`${FAULTY}
      if (fs.existsSync('/a')) console.log(fs.readFileSync('/a').includes('lost'));
      else {
        const file = await fs.promises.open('/a', 'w');
        fs.fsyncSync(fs.openSync('/'));
        await file.write('lost');
        for (const sync of [() => file.datasync(), () => fs.fsyncSync(file.fd)]) await ask('failSync').then(() => show(sync));
        await file.sync();
        console.log(fs.readFileSync('/a', 'utf8'));
        await ask('cutPower');
      }`);
    const failed = (call: string) => `failSync,EIO true ${call} EIO: i/o error, ${call}`;
    expect((await playedWithDisk(app, 0)).stdout.join()).toBe(
      `${failed('fdatasync')},${failed('fsync')},lost,cutPower,false`,
    );
  });

  it('takes no write after the exit', async () => {
    const file = program(`import fs from 'node:fs'; console.log(fs.existsSync('/late'));
      try { process.exit() } catch { fs.writeFileSync('/late', '') }`);
    const { stdout } = await played({
      stormMs: 150,
      calmMs: 0,
      processes: { app: { file, restart: 'always' } },
    });
    expect(stdout).toEqual(['false', 'false']);
  });

  it('loses power in a share of the random crashes, which a saved scenario keeps', () => {
    const [none, some, all] = [0, undefined, 100].map((powerLossPercent) => {
      const faults = {
        processCrashEveryMs: 100,
        ...(powerLossPercent !== undefined && { powerLossPercent }),
      };
      const settings = settingsOf({ processes: { app: import.meta.url }, faults });
      const saved = parseScenario(encodeScenario(drawScenario(settings, '1'), 'lab'), 'file', settings);
      return new Set(saved.faults.map(({ kind }) => kind));
    });
    expect([none, some, all]).toEqual([new Set(['kill']), new Set(['kill', 'crash']), new Set(['crash'])]);
  });
});
