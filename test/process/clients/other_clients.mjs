// Redis clients in other languages, used only if their tools are installed. Each is a program that runs its job once per
// input line.
import { execFile, spawn, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { run as runGo } from '../../drivers/go.ts';
import { TARGET } from '../../drivers/rust.ts';

const HERE = fileURLToPath(new URL('.', import.meta.url));
const BUILT = fileURLToPath(new URL('../../../node_modules/.cache/clients', import.meta.url));
/** Apart from the driver's, because Cargo locks a folder while it builds. */
const RUST_TARGET = `${TARGET}/clients`;
const [REDIS_PY, REDIS_PY_4] = ['redis==8.2.1', 'redis==4.6.0'];
const JAVA = ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', `${BUILT}/java:${BUILT}/java/*`];
const run = promisify(execFile);

const python = (release, ...words) => ['env', `PYTHONPATH=${BUILT}/${release}`, 'python3', ...words];

const LANGUAGES = [
  {
    needs: ['python3 -m pip --version'],
    build: async () => {
      for (const release of [REDIS_PY, REDIS_PY_4].filter((one) => !existsSync(`${BUILT}/${one}`)))
        await run('python3', ['-m', 'pip', 'install', '--target', `${BUILT}/${release}`, release]);
    },
    programs: {
      'redis-py': python(REDIS_PY, `${HERE}redis_py.py`, 'plain'),
      'redis-py cluster': python(REDIS_PY, `${HERE}redis_py.py`, 'cluster'),
      'redis-py sentinel': python(REDIS_PY, `${HERE}redis_py.py`, 'sentinel'),
      'redis-py 4 cluster': python(REDIS_PY_4, `${HERE}redis_py.py`, 'cluster'),
    },
    counters: {
      'redis-py': python(REDIS_PY, `${HERE}count.py`),
      'redis-py 4': python(REDIS_PY_4, `${HERE}count.py`),
    },
  },
  {
    needs: ['javac -version', 'mvn --version'],
    build: async () => {
      const target = `${BUILT}/java`;
      const copy = ['-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${target}`];
      await run('mvn', copy, { cwd: `${HERE}java` });
      await run('javac', [
        '-cp',
        `${target}/*`,
        '-d',
        target,
        `${HERE}java/Client.java`,
        `${HERE}java/Count.java`,
        `${HERE}java/WithSentinel.java`,
      ]);
    },
    programs: {
      "Lettuce's MasterReplica": [...JAVA, 'Client'],
      'Lettuce sentinel': [...JAVA, 'WithSentinel'],
    },
    counters: { Lettuce: [...JAVA, 'Count'] },
  },
  {
    needs: ['go version'],
    build: async () => {
      await runGo('go', ['build', '-o', `${BUILT}/go-client`], `${HERE}go`);
      await runGo('go', ['build', '-o', `${BUILT}/go-count`, './count'], `${HERE}go`);
    },
    counters: { 'go-redis': [`${BUILT}/go-count`] },
    programs: { 'go-redis': [`${BUILT}/go-client`], 'go-redis sentinel': [`${BUILT}/go-client`, 'sentinel'] },
  },
  {
    needs: ['cargo --version', 'pkg-config openssl'],
    build: () => run('cargo', ['build', '--locked', '--target-dir', RUST_TARGET], { cwd: `${HERE}rust` }),
    programs: { 'redis-rs': [`${RUST_TARGET}/debug/client`] },
  },
];

// The clients find the test's certificate authority through SSL_CERT_FILE, which works on Linux.
const present = LANGUAGES.filter(({ needs, programs }) => {
  const isThere =
    process.platform === 'linux' && needs.every((line) => spawnSync(line, { shell: true }).status === 0);
  if (!isThere)
    process.stderr.write(`left out: ${Object.keys(programs).join(', ')}; needs Linux, ${needs.join(', ')}\n`);
  return isThere;
});

export async function buildOtherClients() {
  for (const { build } of present) await build();
}

export async function buildOtherCounters() {
  for (const { build, counters } of present) if (counters) await build();
}

const PYTHON = present.find(({ programs }) => 'redis-py' in programs);

/** Runs a program of this folder, and returns the JSON that it prints. Null without Python. */
export const runWithRedisPy =
  PYTHON === undefined
    ? null
    : async (file, ...args) => {
        await PYTHON.build();
        const [program, ...words] = python(REDIS_PY, `${HERE}${file}`, ...args.map(String));
        return JSON.parse((await run(program, words)).stdout);
      };

const urlAt = (port, login) =>
  `${login ? `rediss://${login.username}:${login.password}@` : 'redis://'}127.0.0.1:${port}`;

/** Like `NODE_COUNTERS`. Each program prints its counts as JSON. */
export const OTHER_COUNTERS = Object.fromEntries(
  present
    .flatMap(({ counters = {} }) => Object.entries(counters))
    .map(([name, [program, ...args]]) => [
      name,
      async ({ port, login, caFile }) => {
        const env = { ...process.env, SSL_CERT_FILE: caFile };
        return JSON.parse((await run(program, [...args, urlAt(port, login)], { env })).stdout);
      },
    ]),
);

function start([program, ...args], { port, ports, login, caFile, onEnd }) {
  const urlOf = (one) => urlAt(one, login);
  const FOLLOWERS = ports
    .filter((one) => one !== port)
    .map(urlOf)
    .join(' ');
  const child = spawn(program, [...args, urlOf(port)], {
    env: { ...process.env, FOLLOWERS, SSL_CERT_FILE: caFile },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onEnd(() => child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async () => {
    child.stdin.write('\n');
    const { value = 'it has ended' } = await lines.next();
    if (!/^\d+$/.test(value)) throw new Error(value);
    return Number(value);
  };
}

export const OTHER_CLIENTS = Object.fromEntries(
  present
    .flatMap(({ programs }) => Object.entries(programs))
    .map(([name, words]) => [name, (target) => start(words, target)]),
);
