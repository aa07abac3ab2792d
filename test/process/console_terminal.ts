/** Runs `envelopedb` in a real pseudo-terminal, and reads its screen through xterm.js. */
import { spawn, spawnSync } from 'node:child_process';
import type { Writable } from 'node:stream';
import xterm from '@xterm/headless';
import { expect } from 'vitest';
import { PROGRAM } from '../loader.ts';

export const HAS_PTY = spawnSync('python3', ['-c', 'import pty, termios']).status === 0;

/** Relays standard input and output, takes sizes on descriptor 3, and passes SIGTERM on. */
const RELAY = `
import fcntl, os, pty, select, signal, struct, sys, termios
def resize(fd, columns, rows): fcntl.ioctl(fd, termios.TIOCSWINSZ, struct.pack('4H', rows, columns, 0, 0))
pid, fd = pty.fork()
if pid == 0:
    resize(0, 80, 24)
    os.execv(sys.argv[1], sys.argv[1:])
signal.signal(signal.SIGTERM, lambda *_: os.kill(pid, signal.SIGTERM))
while True:
    source = select.select([fd, 0, 3], [], [])[0][0]
    try: data = os.read(source, 65536)
    except OSError: break
    if not data:
        if source == fd: break
        sys.exit(1)
    if source == 3: resize(fd, *map(int, data.split()))
    else: os.write(1 if source == fd else fd, data)
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
`;

export class ConsoleTerminal {
  readonly emulator = new xterm.Terminal({ cols: 80, rows: 24, allowProposedApi: true });
  /** The exit code, once all output is on the screen. */
  readonly exited: Promise<number | null>;
  output = '';
  readonly #child;

  constructor(words: readonly string[], env: NodeJS.ProcessEnv = {}) {
    this.#child = spawn('python3', ['-c', RELAY, process.execPath, ...PROGRAM, ...words], {
      env: { ...process.env, TERM: 'xterm-256color', NO_COLOR: undefined, FORCE_COLOR: undefined, ...env },
      stdio: ['pipe', 'pipe', 'inherit', 'pipe'],
    });
    this.#child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.output += text;
      this.emulator.write(text);
    });
    this.exited = new Promise((resolve) =>
      this.#child.on('close', (code) => this.emulator.write('', () => resolve(code))),
    );
  }

  get screen(): string {
    const { active } = this.emulator.buffer;
    return Array.from({ length: this.emulator.rows }, (_none, y) =>
      active.getLine(active.baseY + y)?.translateToString(true),
    ).join('\n');
  }

  async shows(...texts: (string | RegExp)[]): Promise<void> {
    for (const text of texts)
      await expect.poll(() => this.screen, { timeout: 25_000, interval: 15 }).toMatch(text);
  }

  /** Types, then waits for the texts to appear. */
  async type(keys: string | Uint8Array, ...texts: (string | RegExp)[]): Promise<void> {
    this.#child.stdin?.write(keys);
    await this.shows(...texts);
  }

  resize(columns: number, rows: number): void {
    this.emulator.resize(columns, rows);
    (this.#child.stdio[3] as Writable).write(`${columns} ${rows}`);
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGTERM');
    await this.exited;
  }
}
