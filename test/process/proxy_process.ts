/** A real proxy in a process of its own, before a `ProcessCluster`. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { eventually, ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

export class ProxyProcess {
  readonly port: number;
  readonly url: string;
  readonly #child: ChildProcess;
  readonly #exit: Promise<number | null>;
  log = '';

  private constructor(port: number, args: readonly string[]) {
    this.port = port;
    this.url = `redis://127.0.0.1:${port}`;
    this.#child = spawn(process.execPath, [...ProcessCluster.program, 'proxy', '--port', `${port}`, ...args]);
    this.#exit = once(this.#child, 'close').then(([code]) => code);
    for (const output of [this.#child.stdout, this.#child.stderr])
      output?.on('data', (bytes) => {
        this.log += bytes;
      });
  }

  /** It is given only the first node. */
  static async start(nodePorts: readonly number[], ...flags: string[]): Promise<ProxyProcess> {
    const [port] = await freePorts(1);
    const proxy = new ProxyProcess(port, ['--nodes', `127.0.0.1:${nodePorts[0]}`, ...flags]);
    await eventually('the proxy listens', 60_000, async () => {
      if (proxy.#child.exitCode !== null) throw new Error(proxy.log);
      return proxy.log.includes('listening') || null;
    });
    return proxy;
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** Returns its exit code. */
  async end(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<number | null> {
    this.#child.kill(signal);
    return await this.#exit;
  }
}
