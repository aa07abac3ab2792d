/** Runs the load programs of the drivers' languages. `test/drivers/toolchain.ts` says what they do. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { LoadReport, Program, Toolchain } from '../test/drivers/toolchain.ts';

export interface Language {
  readonly name: string;
  readonly program: Program;
  readonly env: Readonly<Record<string, string>>;
  /** The usual Redis client, and the multiple of its rate that the driver aims at. */
  readonly rival: string;
  readonly aim: number;
}

export interface Order {
  readonly client: 'driver' | 'redis' | 'redis-cluster';
  /** A Redis client gets only the first. */
  readonly ports: readonly number[];
  readonly callers: number;
  readonly seconds: number;
  readonly clients?: number;
}

const VARIANTS: Readonly<Record<Toolchain['name'], readonly Omit<Language, 'program'>[]>> = {
  typescript: [{ name: 'TypeScript', env: {}, rival: 'ioredis', aim: 1 }],
  python: [
    { name: 'Python, threads', env: { LOAD_STYLE: 'threads' }, rival: 'redis-py', aim: 1.5 },
    { name: 'Python, asyncio', env: { LOAD_STYLE: 'asyncio' }, rival: 'redis-py', aim: 1.5 },
  ],
  go: [{ name: 'Go', env: {}, rival: 'go-redis', aim: 1.5 }],
  rust: [{ name: 'Rust', env: {}, rival: 'redis-rs', aim: 1 }],
};

export async function buildLoads(toolchains: readonly Toolchain[]): Promise<Language[]> {
  const languages: Language[] = [];
  for (const toolchain of toolchains) {
    process.stderr.write(`building the load of ${toolchain.name}\n`);
    const program = await toolchain.load();
    languages.push(...VARIANTS[toolchain.name].map((variant) => ({ ...variant, program })));
  }
  return languages;
}

/** @param onStart Called once the load has connected, and runs beside it. */
export async function runLoad(
  { name, program, env }: Language,
  { client, ports, callers, seconds, clients = 1 }: Order,
  onStart: () => unknown = () => {},
): Promise<LoadReport> {
  const hosts = ports.map((port) => `127.0.0.1:${port}`);
  const url = client === 'driver' ? `envelopedb://${hosts.join(',')}` : `redis://${hosts[0]}`;
  const args = [...program.args, client, url, `${callers}`, `${seconds}`, `${clients}`];
  const child = spawn(program.command, args, {
    env: { ...process.env, ...env },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const closed = once(child, 'close');
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  try {
    if ((await lines.next()).value !== 'ready')
      throw new Error(`${name}: the load '${client}' did not start`);
    child.stdin.write('\n');
    const [{ value: report }] = await Promise.all([lines.next(), onStart()]);
    if (report === undefined) throw new Error(`${name}: the load '${client}' ended without a report`);
    return JSON.parse(report);
  } finally {
    child.kill('SIGKILL');
    await closed;
  }
}
