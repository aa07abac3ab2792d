/**
 * Two processes open one directory. The second is refused, even when neither can see the other's process, as in two
 * containers that share a volume.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { EnvelopeError } from '../../src/base/errors.ts';
import { type Database, open } from '../../src/index.ts';
import { LOADER } from '../loader.ts';
import { IS_LONG } from '../long.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { eventually } from './cluster.ts';
import { freePorts } from './ports.ts';

const HOLDER = fileURLToPath(new URL('store_holder.ts', import.meta.url));
const MAIN = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url));
/** Runs a program in its own PID namespace, as a container does. */
const CONTAINER = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'];
const ELSEWHERE = 'process 1 of another container or machine';

function canIsolate(): boolean {
  const [command = '', ...args] = CONTAINER;
  return spawnSync(command, [...args, 'true']).status === 0;
}

const isolated = canIsolate();
if (!isolated)
  process.stderr.write('left out: two openers in containers; unshare(1) is missing or may not\n');

class Talker {
  readonly #child: ChildProcess;
  readonly #lines: string[] = [];
  #wake: () => void = () => {};

  constructor(place: 'here' | 'container', args: readonly string[]) {
    const line = [...(place === 'here' ? [] : CONTAINER), process.execPath, '--import', LOADER, ...args];
    const [command = '', ...rest] = line;
    this.#child = spawn(command, rest, { stdio: ['pipe', 'pipe', 'pipe'] });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      if (stream === null) continue;
      createInterface(stream).on('line', (text) => {
        this.#lines.push(text);
        this.#wake();
      });
    }
  }

  /** Returns the next output line that contains one of these words. */
  async hear(...words: readonly string[]): Promise<string> {
    for (;;) {
      const at = this.#lines.findIndex((line) => words.some((word) => line.includes(word)));
      if (at >= 0) return this.#lines.splice(0, at + 1)[at] ?? '';
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  say(text: string): void {
    this.#child.stdin?.write(`${text}\n`);
  }

  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const gone = new Promise((resolve) => this.#child.once('exit', resolve));
    this.#child.kill('SIGKILL');
    await gone;
  }
}

let root = '';
let talkers: Talker[] = [];

beforeEach(() => {
  root = scratchFolder();
});

afterEach(async () => {
  for (const talker of talkers) await talker.kill();
  talkers = [];
});

function start(place: 'here' | 'container', ...args: readonly string[]): Talker {
  const talker = new Talker(place, args);
  talkers.push(talker);
  return talker;
}

/** A container's process exits a moment after the container was killed. */
function openOnceFree(): Promise<Database> {
  return eventually('the end of the containers', 20_000, async () => {
    try {
      return await open(root);
    } catch (error) {
      if (error instanceof EnvelopeError && error.code === 'LOCKED') return null;
      throw error;
    }
  });
}

describe.skipIf(!isolated)('in two containers', () => {
  it('the second of two servers is refused', async () => {
    const [first = 0, second = 0] = await freePorts(2);
    const server = (port: number): Talker =>
      start('container', MAIN, 'server', '--data', root, '--port', String(port));
    await server(first).hear('node-started');
    expect(await server(second).hear('in use', 'node-started')).toContain(`is in use by ${ELSEWHERE}`);
  });

  it('the second of two embedded stores is refused, until the first is killed', async () => {
    const first = start('container', HOLDER, root);
    expect(await first.hear('')).toBe('open');
    expect(await start('container', HOLDER, root).hear('')).toContain(`is in use by ${ELSEWHERE}`);
    first.say('a');
    expect(await first.hear('')).toBe('written');
    await first.kill();
    const store = await openOnceFree();
    expect(store.bucket().get('a')).toBe('kept');
    await store.close();
  });

  if (IS_LONG)
    it('without koffi, the first store stops writing once the second has taken over the directory', async () => {
      const first = start('container', HOLDER, root, 'without-koffi');
      expect(await first.hear('')).toBe('open');
      first.say('a');
      expect(await first.hear('')).toBe('written');
      const second = start('container', HOLDER, root, 'without-koffi');
      expect(await second.hear('')).toBe('open');
      first.say('b');
      expect(await first.hear('')).toContain('another process has taken the directory');
      second.say('c');
      expect(await second.hear('')).toBe('written');
      await first.kill();
      await second.kill();
      const store = await openOnceFree();
      expect(['a', 'b', 'c'].map((key) => store.bucket().get(key))).toEqual(['kept', undefined, 'kept']);
      await store.close();
    });
});

it('a killed process leaves no lock behind, even if its child process survives', async () => {
  const holder = start('here', HOLDER, root, 'with-child');
  const child = Number((await holder.hear('child')).split(' ')[1]);
  try {
    expect(await holder.hear('')).toBe('open');
    await expect(open(root)).rejects.toThrow(/in use by process \d+ \(see/);
    await holder.kill();
    const store = await open(root);
    await store.close();
    expect(readdirSync(root).filter((name) => name.startsWith('LOCK'))).toEqual([]);
  } finally {
    process.kill(child, 'SIGKILL');
  }
});
