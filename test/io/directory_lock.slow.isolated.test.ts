import { spawn, spawnSync } from 'node:child_process';
import {
  chmodSync,
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { lockDirectory, lockToRead } from '../../src/io/node/directory_lock.ts';
import { tryFlock } from '../../src/io/node/flock.ts';
import { makeRoot } from './node_harness.ts';

vi.mock('../../src/io/node/timers.ts', () => import('./global_timers.ts'));

const MODULE = new URL('../../src/io/node/directory_lock.ts', import.meta.url).href;
const PROJECT = fileURLToPath(new URL('../..', import.meta.url));

/** The process's start time in clock ticks since boot, or empty without /proc. */
function startOf(pid: number): string {
  if (process.platform !== 'linux') return '';
  return readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ')[19] ?? '';
}

function canFlock(): boolean {
  const fd = openSync(fileURLToPath(import.meta.url), 'r');
  const answer = tryFlock(fd);
  closeSync(fd);
  return answer === 'taken';
}

/** Root can write anywhere, so the test switches to another user. */
function asReader(directory: string, look: () => void): void {
  chmodSync(directory, 0o555);
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) process.seteuid?.(65534);
  try {
    look();
  } finally {
    if (isRoot) process.seteuid?.(0);
    chmodSync(directory, 0o755);
  }
}

let aheadMs = 0;

/** Waits out the interval at which a holder checks its lock. */
function passLookInterval(look: () => void): void {
  aheadMs += 1000;
  const later = performance.now() + aheadMs;
  const clock = vi.spyOn(performance, 'now').mockReturnValue(later);
  try {
    look();
  } finally {
    clock.mockRestore();
  }
}

describe("a data directory's lock", () => {
  let root: string;
  let cleanup: () => void;

  beforeEach(() => {
    ({ root, cleanup } = makeRoot());
  });

  afterEach(() => cleanup());

  const holder = (): string => readFileSync(`${root}/LOCK`, 'utf8').split(' ')[0] ?? '';

  it('is taken in a free directory, and leaves no other files there', () => {
    lockDirectory(root);
    expect(readdirSync(root)).toEqual(['LOCK']);
    expect(holder()).toBe(String(process.pid));
  });

  it('adds one exit listener, however many directories are locked', () => {
    lockDirectory(root);
    const before = process.listenerCount('exit');
    const locks = Array.from({ length: 20 }, (_none, n) => {
      mkdirSync(`${root}/${n}`);
      return lockDirectory(`${root}/${n}`);
    });
    expect(process.listenerCount('exit')).toBe(before);
    for (const lock of locks) lock.release();
    expect(readdirSync(`${root}/7`)).toEqual([]);
  });

  it('is refused to a second opener, with an error that names the holder', () => {
    lockDirectory(root);
    expect(() => lockDirectory(root)).toThrow(
      `${root} is in use by process ${process.pid} (see ${root}/LOCK)`,
    );
    expect(readdirSync(root)).toEqual(['LOCK']);
  });

  it('is not released by a former holder whose directory was removed and recreated', () => {
    const directory = `${root}/store`;
    mkdirSync(directory);
    const first = lockDirectory(directory);
    rmSync(directory, { recursive: true });
    mkdirSync(directory);
    const second = lockDirectory(directory);
    first.release();
    expect(() => lockDirectory(directory)).toThrow(`in use by process ${process.pid}`);
    second.release();
    expect(readdirSync(directory)).toEqual([]);
    lockDirectory(directory).release();
  });

  it('is taken over from a process that is gone', () => {
    const { pid } = spawnSync(process.execPath, ['--version']);
    writeFileSync(`${root}/LOCK`, `${pid} 12345\n`);
    lockDirectory(root);
    expect(holder()).toBe(String(process.pid));
    expect(readdirSync(root)).toEqual(['LOCK']);
  });

  it.skipIf(process.platform !== 'linux')(
    "is taken over when the holder's process id has been reused",
    () => {
      writeFileSync(`${root}/LOCK`, `${process.ppid} 1\n`);
      lockDirectory(root);
      expect(holder()).toBe(String(process.pid));
    },
  );

  it.skipIf(process.platform !== 'linux')('is taken over from a zombie process', async () => {
    const parent = spawn('sh', ['-c', 'sleep 600 & echo $!; exec sleep 600'], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    try {
      const pid = Number(await new Promise((resolve) => parent.stdout.once('data', resolve)));
      const stat = (): string[] => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
      // Until its `exec`, the shell would reap the child.
      await vi.waitFor(() => expect(readFileSync(`/proc/${parent.pid}/comm`, 'utf8')).toBe('sleep\n'), {
        timeout: 10_000,
      });
      process.kill(pid, 'SIGKILL');
      await vi.waitFor(() => expect(stat()[0]).toBe('Z'), { timeout: 10_000 });
      writeFileSync(`${root}/LOCK`, `${pid} ${stat()[19]}\n`);
      lockDirectory(root);
      expect(holder()).toBe(String(process.pid));
    } finally {
      parent.kill('SIGKILL');
    }
  });

  it.skipIf(process.platform === 'win32')(
    'is taken over from a terminated thread of this process, but not from a live one',
    async () => {
      const script = `
        import('tsx/esm/api').then(({ register }) => {
          register();
          return import(${JSON.stringify(MODULE)});
        }).then(({ lockDirectory }) => {
          lockDirectory(${JSON.stringify(root)});
          require('node:worker_threads').parentPort.postMessage('taken');
          setInterval(() => {}, 1000);
        });`;
      const thread = new Worker(script, { eval: true });
      await new Promise((resolve, reject) => {
        thread.once('message', resolve);
        thread.once('error', reject);
      });
      expect(() => lockDirectory(root)).toThrow(`in use by process ${process.pid}`);
      await thread.terminate();
      expect(readdirSync(root)).toEqual(['LOCK']);
      lockDirectory(root);
      expect(() => lockDirectory(root)).toThrow(`in use by process ${process.pid}`);
    },
  );

  it('is refused while a live process of an earlier version holds it without flock', () => {
    writeFileSync(`${root}/LOCK`, `${process.ppid} ${startOf(process.ppid)}\n`);
    expect(() => lockDirectory(root)).toThrow(`in use by process ${process.ppid} (see`);
    expect(readdirSync(root)).toEqual(['LOCK']);
  });

  it.skipIf(process.platform !== 'linux' || !canFlock())(
    'is refused while an earlier version in another PID namespace keeps the file open',
    async () => {
      const hidden = spawn(
        'sh',
        ['-c', `exec 3>"$0"; echo '999999999 1' >&3; echo open; exec sleep 600`, `${root}/LOCK`],
        {
          stdio: ['ignore', 'pipe', 'inherit'],
        },
      );
      try {
        await new Promise((resolve) => hidden.stdout.once('data', resolve));
        expect(() => lockDirectory(root)).toThrow('in use by process 999999999 (see');
        const gone = new Promise((resolve) => hidden.once('exit', resolve));
        hidden.kill('SIGKILL');
        await gone;
        lockDirectory(root);
      } finally {
        hidden.kill('SIGKILL');
      }
    },
  );

  it('names its holder in a form that earlier versions can read', () => {
    lockDirectory(root);
    const [pid, startedAt] = readFileSync(`${root}/LOCK`, 'utf8').trim().split(' ');
    expect([pid, startedAt]).toEqual([String(process.pid), startOf(process.pid)]);
  });

  it('is refused to a second copy of this module', async () => {
    lockDirectory(root);
    vi.resetModules();
    const copy = await import('../../src/io/node/directory_lock.ts');
    expect(copy.lockDirectory).not.toBe(lockDirectory);
    expect(() => copy.lockDirectory(root)).toThrow(`in use by process ${process.pid}`);
  });

  it('reports its loss when the file was removed by hand and another process took the directory', () => {
    const first = lockDirectory(root);
    first.assertHeld();
    rmSync(`${root}/LOCK`);
    passLookInterval(() => expect(() => first.assertHeld()).toThrow('the lock was removed'));
    const second = lockDirectory(root);
    expect(() => first.assertHeld()).toThrow('ESTALE');
    first.release();
    passLookInterval(() => second.assertHeld());
    expect(holder()).toBe(String(process.pid));
  });

  it('is still held after the whole directory was removed', () => {
    mkdirSync(`${root}/store`);
    const lock = lockDirectory(`${root}/store`);
    rmSync(`${root}/store`, { recursive: true });
    passLookInterval(() => lock.assertHeld());
    mkdirSync(`${root}/store`);
    const second = lockDirectory(`${root}/store`);
    passLookInterval(() =>
      expect(() => lock.assertHeld()).toThrow('another process has taken the directory'),
    );
    second.release();
  });

  it.each(['', 'garbage\n', '-1 5\n', '0 0\n'])('is taken over when the file names no holder: %j', (text) => {
    writeFileSync(`${root}/LOCK`, text);
    lockDirectory(root);
    expect(holder()).toBe(String(process.pid));
  });

  it('is taken over when a power loss has torn the file, and its rest names a living process', () => {
    writeFileSync(`${root}/LOCK`, `${process.ppid}`);
    lockDirectory(root);
    expect(holder()).toBe(String(process.pid));
  });

  it('goes to exactly one of several racing processes, and is released when that process exits', async () => {
    writeFileSync(`${root}/LOCK`, '999999999 1\n');
    const script = `
      const { lockDirectory } = await import(${JSON.stringify(MODULE)});
      process.stdout.write('ready\\n');
      process.stdin.once('data', () => {
        try { lockDirectory(${JSON.stringify(root)}); process.stdout.write('taken\\n'); }
        catch (error) { process.stdout.write(error.code + '\\n'); }
        process.stdin.once('data', () => process.exit(0));
      });`;
    const children = Array.from({ length: 3 }, () =>
      spawn(process.execPath, ['--import', 'tsx', '--input-type=module', '-e', script], {
        cwd: PROJECT,
        stdio: ['pipe', 'pipe', 'inherit'],
      }),
    );
    const outputs = children.map(() => '');
    const said = (word: RegExp): Promise<void> =>
      new Promise((resolve) => {
        const look = (): void => {
          if (outputs.every((output) => word.test(output))) resolve();
        };
        for (const child of children) child.stdout.on('data', look);
        look();
      });
    for (const [i, child] of children.entries()) {
      child.stdout.on('data', (bytes: Buffer) => {
        outputs[i] += bytes.toString();
      });
    }
    await said(/ready/);
    for (const child of children) child.stdin.write('go\n');
    await said(/taken|LOCKED/);
    const ends = children.map((child) => new Promise((resolve) => child.on('exit', resolve)));
    expect(outputs.filter((output) => output.includes('taken'))).toHaveLength(1);
    for (const child of children) child.stdin.end('exit\n');
    await Promise.all(ends);
    expect(readdirSync(root)).toEqual([]);
  });

  it.skipIf(process.platform === 'win32' || !canFlock())(
    'keeps out a read-only opener while it is held',
    () => {
      const lock = lockDirectory(root);
      asReader(root, () => expect(() => lockToRead(root)).toThrow(`in use by process ${process.pid}`));
      lock.release();
      asReader(root, () => lockToRead(root)());
    },
  );

  it('reports a missing directory', () => {
    expect(() => lockDirectory(`${root}/missing`)).toThrow(/ENOENT/);
    mkdirSync(`${root}/missing`);
    lockDirectory(`${root}/missing`);
  });
});
