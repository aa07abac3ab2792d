/** Real nodes, each in a network namespace of its own, and their faults. This process must be root in a namespace made for it. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { PROGRAM } from '../../loader.ts';

export const NODES = [1, 2, 3, 4, 5];
export const PORT = 9001;
export const hostOf = (id: number): string => `10.0.0.${id}`;
export const ADDRESSES = NODES.map((id) => `${hostOf(id)}:${PORT}`);

/** `cut-off` loses all packets. With `parted`, the proxies still reach the node, and its peers do not. */
export type Fault = 'frozen' | 'killed' | 'cut-off' | 'parted' | 'disk-hung';

function shell(script: string): void {
  execFileSync('sh', ['-ec', script]);
}

export class Hosts {
  log = '';
  /** The programs that have ended by themselves. */
  readonly crashes: string[] = [];
  readonly #directory: string;
  readonly #holders = new Map<number, ChildProcess>();
  readonly #nodes = new Map<number, ChildProcess>();
  readonly #children: ChildProcess[] = [];

  constructor(directory: string) {
    this.#directory = directory;
  }

  async start(): Promise<void> {
    const source = fileURLToPath(new URL('../sick_disk.c', import.meta.url));
    execFileSync('cc', [
      '-std=c23',
      '-shared',
      '-fPIC',
      '-o',
      `${this.#directory}/sick_disk.so`,
      source,
      '-ldl',
    ]);
    shell(
      'ip link set lo up; ip link add lan type bridge; ip link set lan address 02:00:00:00:00:01 up; ip address add 10.0.0.100/24 dev lan',
    );
    for (const id of NODES) {
      const script = `ip link set lo up; ip link add eth0 type veth peer name host${id} netns ${process.pid}
        ip address add ${hostOf(id)}/24 dev eth0; ip link set eth0 up; echo; exec cat`;
      const holder = spawn('unshare', ['--net', 'sh', '-ec', script]);
      this.#children.push(holder);
      this.#holders.set(id, holder);
      await once(holder.stdout, 'data');
      shell(`ip link set host${id} master lan up`);
      this.#startNode(id);
    }
  }

  /** Starts `envelopedb` beside this process, or else behind these words. */
  run(words: readonly string[], before: readonly string[] = []): ChildProcess {
    const [command, ...args] = [...before, process.execPath, ...PROGRAM, ...words];
    const child = spawn(command, args);
    this.#children.push(child);
    for (const output of [child.stdout, child.stderr])
      output.on('data', (bytes) => {
        this.log += bytes;
      });
    return child;
  }

  /** Returns what ends the fault. */
  strike(fault: Fault, id: number): () => void {
    const node = this.#nodes.get(id);
    const routes = (verb: string): void => {
      for (const peer of NODES.filter((other) => other !== id))
        shell(`nsenter -t ${this.#holders.get(id)?.pid} -n ip route ${verb} blackhole ${hostOf(peer)}`);
    };
    switch (fault) {
      case 'frozen':
        node?.kill('SIGSTOP');
        return () => node?.kill('SIGCONT');
      case 'killed':
        node?.kill('SIGKILL');
        return () => this.#startNode(id);
      case 'cut-off':
        shell(`ip link set host${id} nomaster`);
        return () => shell(`ip link set host${id} master lan`);
      case 'parted':
        routes('add');
        return () => routes('delete');
      case 'disk-hung':
        writeFileSync(`${this.#directory}/${id}.sick`, `sync ${this.#directory} -1`);
        return () => rmSync(`${this.#directory}/${id}.sick`);
    }
  }

  async stop(): Promise<void> {
    const running = this.#children.filter(
      ({ exitCode, signalCode }) => exitCode === null && signalCode === null,
    );
    await Promise.all(running.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
  }

  #startNode(id: number): void {
    const directory = this.#directory;
    const words = [
      'node',
      `${PORT}`,
      '--host',
      hostOf(id),
      '--peers',
      ADDRESSES.join(),
      '--trusted-network',
      '--data',
      `${directory}/${id}`,
    ];
    const sick = ['env', `LD_PRELOAD=${directory}/sick_disk.so`, `SICK_DISK=${directory}/${id}.sick`];
    const node = this.run(words, ['nsenter', '-t', `${this.#holders.get(id)?.pid}`, '-n', ...sick]);
    node.on(
      'exit',
      (code, signal) => signal === 'SIGKILL' || this.crashes.push(`node ${id} ended with ${code ?? signal}`),
    );
    this.#nodes.set(id, node);
  }
}
