/**
 * Starts MinIO or SeaweedFS with one empty bucket. All their ports are on loopback, and neither looks for updates or reports
 * usage. `env` names the endpoint and the credentials, and keeps the AWS SDK from the user's files and the instance metadata.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, DeleteObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { vi } from 'vitest';
import { eventually } from '../process/cluster.ts';
import { freePorts } from '../process/ports.ts';

export interface S3Server {
  readonly env: Readonly<Record<string, string>>;
  /** `s3://` and the bucket. Add a prefix for each test. */
  readonly address: string;
  stop(): Promise<void>;
}

interface OwnS3Server extends S3Server {
  /** Kills the server, and starts it again on its data. */
  restart(whileDown: () => Promise<void>): Promise<void>;
}

const HOST = '127.0.0.1';
const BUCKET = 'backups';
const CREDENTIALS = { accessKeyId: 'test-access-key', secretAccessKey: 'test-secret-key' };

function has(program: string, server: string): boolean {
  const isFound = spawnSync('sh', ['-c', `command -v ${program}`]).status === 0;
  if (!isFound) process.stderr.write(`left out: the tests against ${server}; needs ${program}\n`);
  return isFound;
}

export const HAS_MINIO = has('minio', 'MinIO');
export const HAS_SEAWEED = has('weed', 'SeaweedFS');

export function s3Environment(endpoint: string): Record<string, string> {
  return {
    AWS_ENDPOINT_URL: endpoint,
    AWS_ENDPOINT_URL_S3: endpoint,
    AWS_ENDPOINT_URL_STS: endpoint,
    AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'false',
    AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
    AWS_SESSION_TOKEN: '',
    AWS_PROFILE: '',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
}

/** Replaces all of this process's AWS variables, until `vi.unstubAllEnvs()`. */
export function useEnvironment(env: Readonly<Record<string, string | undefined>>): void {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
}

export async function startMinio(): Promise<OwnS3Server> {
  // Without its browser, MinIO ignores the console's address, and refuses to serve at the console's default port.
  const [port, consolePort] = (await freePorts(3)).filter((one) => one !== 13_333);
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-minio-'));
  const addresses = ['--address', `${HOST}:${port}`, '--console-address', `${HOST}:${consolePort}`];
  return start(directory, port, ['minio', 'server', '--quiet', ...addresses, 'data'], {
    MINIO_ROOT_USER: CREDENTIALS.accessKeyId,
    MINIO_ROOT_PASSWORD: CREDENTIALS.secretAccessKey,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off',
    MINIO_CALLHOME_ENABLE: 'off',
    // Lets the data share a file system with the root.
    MINIO_CI_CD: 'on',
  });
}

/** Takes 15 s with version 4.18, whose new master refuses writes for that long once it has a volume. */
export async function startSeaweed(): Promise<OwnS3Server> {
  const services = ['s3', 'master', 'volume', 'filer'];
  const ports = await freePorts(2 * services.length);
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-seaweed-'));
  const credentials = [{ accessKey: CREDENTIALS.accessKeyId, secretKey: CREDENTIALS.secretAccessKey }];
  const identities = [{ name: 'test', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }];
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities }));
  const command = [
    'weed',
    `-logdir=${directory}`,
    'server',
    '-dir=data',
    `-ip=${HOST}`,
    `-ip.bind=${HOST}`,
    ...services.flatMap((name, at) => [
      `-${name}.port=${ports[2 * at]}`,
      `-${name}.port.grpc=${ports[2 * at + 1]}`,
    ]),
    '-master.telemetry=false',
    // A master without peers then leads at once.
    '-master.peers=none',
    '-master.volumeSizeLimitMB=1024',
    '-volume.max=100',
    '-filer',
    '-filer.localSocket=filer.sock',
    '-s3',
    '-s3.config=s3.json',
    '-s3.localSocket=s3.sock',
    '-s3.port.iceberg=0',
  ];
  const server = await start(directory, ports[0], command, {});
  // No option moves these sockets.
  const sockets = services.map((name, at) => `/tmp/seaweedfs-${name}-grpc-${ports[2 * at + 1]}.sock`);
  const stop = async (): Promise<void> => {
    await server.stop();
    for (const path of sockets) rmSync(path, { force: true });
  };
  return { ...server, stop };
}

async function start(
  directory: string,
  port: number,
  [program, ...args]: string[],
  variables: Record<string, string>,
): Promise<OwnS3Server> {
  mkdirSync(join(directory, 'data'));
  const env = { PATH: process.env.PATH, HOME: directory, AWS_EC2_METADATA_DISABLED: 'true', ...variables };
  let log = '';
  /** Returns what kills it. */
  const run = (): (() => Promise<void>) => {
    const child = spawn(program, args, { cwd: directory, env, stdio: ['ignore', 'ignore', 'pipe'] });
    child.stderr.on('data', (chunk) => {
      log = (log + chunk).slice(-4000);
    });
    const kill = (): void => void child.kill('SIGKILL');
    process.once('exit', kill);
    const closed = once(child, 'close');
    return async () => {
      process.off('exit', kill);
      kill();
      await closed;
    };
  };
  let end = run();
  const restart = async (whileDown: () => Promise<void>): Promise<void> => {
    await end();
    await whileDown();
    end = run();
  };
  const stop = async (): Promise<void> => {
    await end();
    rmSync(directory, { recursive: true, force: true });
  };
  const endpoint = `http://${HOST}:${port}`;
  try {
    await makeBucket(endpoint);
  } catch (cause) {
    await stop();
    throw new Error(`${program} did not start:\n${log}`, { cause });
  }
  return { env: s3Environment(endpoint), address: `s3://${BUCKET}`, restart, stop };
}

/** Waits until the bucket takes an object. */
async function makeBucket(endpoint: string): Promise<void> {
  process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED = 'true';
  const client = new S3Client({
    endpoint,
    region: 'us-east-1',
    credentials: { ...CREDENTIALS },
    defaultsMode: 'standard',
    forcePathStyle: true,
    maxAttempts: 1,
  });
  const succeeds = (send: () => Promise<object>) =>
    eventually('a bucket', 90_000, () => send().catch(() => null));
  const probe = { Bucket: BUCKET, Key: 'probe' };
  try {
    await succeeds(() => client.send(new CreateBucketCommand({ Bucket: BUCKET })));
    // SeaweedFS takes the first object at once, and only then begins to refuse.
    const put = () => client.send(new PutObjectCommand({ ...probe, Body: Buffer.alloc(4096) }));
    for (let count = 0; count < 2; count++) await succeeds(put);
    await client.send(new DeleteObjectCommand(probe));
  } finally {
    client.destroy();
  }
}
