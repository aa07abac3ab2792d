/** A real Kafka broker from Maven Central, alone in KRaft mode, with a plain port and one for SASL over TLS. */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { createPrivateKey, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Admin, ConfigResourceTypes, Consumer } from '@platformatic/kafka';
import { type Authority, makeAuthority } from '../certificates.ts';
import { eventually } from '../cluster.ts';
import { freePorts } from '../ports.ts';

const JARS = fileURLToPath(new URL('../../../node_modules/.cache/kafka', import.meta.url));
const JAVA = ['-Xmx256m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', `${JARS}/*`];
const run = promisify(execFile);

export const HAS_JAVA = spawnSync('java -version && mvn --version', { shell: true }).status === 0;
export const PASSWORD = 'for/a-test';

export interface StoredMessage {
  readonly partition: number;
  readonly key: string;
  /** Null for a tombstone. */
  readonly value: string | null;
}

/** The rows that Kafka Connect's default converter and Debezium's `ExtractNewRecordState` make of the messages. */
export async function rowsOf(messages: readonly StoredMessage[]): Promise<string[]> {
  const [cwd, jars] = [fileURLToPath(new URL('connect', import.meta.url)), `${JARS}-connect`];
  await run('mvn', ['-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${jars}`], { cwd });
  const words = messages.flatMap(({ key, value }) => [key, value ?? '']);
  return (await run('java', ['-cp', `${jars}/*`, 'Rows.java', ...words], { cwd })).stdout.trim().split('\n');
}

export class Broker {
  readonly address: string;
  /** Takes the user `ann`, by SCRAM-SHA-512 or PLAIN. */
  readonly secureAddress: string;
  readonly authority: Authority;
  readonly #settings: string;
  #child: ChildProcess | null = null;

  private constructor([plain, secure, controller]: number[], authority: Authority, keyStore: string) {
    this.address = `127.0.0.1:${plain}`;
    this.secureAddress = `127.0.0.1:${secure}`;
    this.authority = authority;
    this.#settings = authority.file(
      'server.properties',
      `process.roles=broker,controller
      node.id=1
      controller.quorum.voters=1@127.0.0.1:${controller}
      controller.listener.names=CONTROLLER
      listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
      listeners=PLAINTEXT://${this.address},SASL_SSL://${this.secureAddress},CONTROLLER://127.0.0.1:${controller}
      log.dirs=${keyStore}.logs
      num.partitions=4
      offsets.topic.replication.factor=1
      offsets.topic.num.partitions=1
      group.initial.rebalance.delay.ms=0
      broker.session.timeout.ms=4000
      broker.heartbeat.interval.ms=1000
      log.cleaner.dedupe.buffer.size=2097152
      ssl.keystore.type=PEM
      ssl.keystore.location=${keyStore}
      sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN
      listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
      listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="${PASSWORD}";`,
    );
  }

  /** Fetches and formats it, but does not start it. */
  static async prepare(): Promise<Broker> {
    const cwd = fileURLToPath(new URL('.', import.meta.url));
    await run('mvn', ['-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${JARS}`], { cwd });
    const authority = await makeAuthority();
    const { key, cert } = (await authority.issue('broker')).tls;
    const pem = `${createPrivateKey(key).export({ type: 'pkcs8', format: 'pem' })}${cert}`;
    const broker = new Broker(await freePorts(3), authority, authority.file('broker.pem', pem));
    const user = `SCRAM-SHA-512=[name=ann,password=${PASSWORD}]`;
    const format = ['format', '-t', 'EnvelopeDBTestCluster0', '-c', broker.#settings, '--add-scram', user];
    await run('java', [...JAVA, 'kafka.tools.StorageTool', ...format]);
    return broker;
  }

  async start(): Promise<void> {
    const child = spawn('java', [...JAVA, 'kafka.Kafka', this.#settings], { stdio: 'ignore' });
    this.#child = child;
    await eventually('the broker', 180_000, async () => {
      if (child.exitCode !== null) throw new Error(`the broker has ended with ${child.exitCode}`);
      return await this.#administer((admin) => admin.listTopics()).catch(() => null);
    });
  }

  async kill(): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit');
  }

  async remove(): Promise<void> {
    await this.kill();
    this.authority.remove();
  }

  /** Creates the topic if necessary. */
  async configure(topic: string, name: string, value: string): Promise<void> {
    await this.#administer(async (admin) => {
      if (!(await admin.listTopics()).includes(topic)) {
        await admin.createTopics({ topics: [topic], partitions: 4, replicas: 1, configs: [{ name, value }] });
        return;
      }
      const resource = { resourceType: ConfigResourceTypes.TOPIC, resourceName: topic };
      await admin.alterConfigs({ resources: [{ ...resource, configs: [{ name, value }] }] });
    });
  }

  /** A port for a client's first connection. Its list of the broker's calls lacks DescribeConfigs, whose key is 32. */
  async relayWithoutDescribeConfigs(): Promise<Server> {
    const { hostname, port } = new URL(`kafka://${this.address}`);
    const relay = createServer((client) => {
      const broker = connect(Number(port), hostname);
      client.on('error', () => broker.destroy()).pipe(broker);
      broker.on('error', () => client.destroy()).on('end', () => client.end());
      broker.on('data', (bytes: Buffer) => {
        // A key, its lowest version, and the first byte of its highest.
        const at = bytes.indexOf(Uint8Array.of(0, 32, 0, 1, 0));
        if (at >= 0) bytes[at] = 1;
        client.write(bytes);
      });
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    return relay;
  }

  /** All messages of the topic, in each partition's order. */
  async read(topic: string): Promise<StoredMessage[]> {
    const consumer = new Consumer({ ...this.#client, groupId: randomUUID(), retries: 30 });
    const messages: StoredMessage[] = [];
    try {
      const ends = (await consumer.listOffsets({ topics: [topic] })).get(topic) ?? [];
      const count = ends.reduce((sum, end) => sum + Number(end), 0);
      if (count === 0) return [];
      const stream = await consumer.consume({ topics: [topic], mode: 'earliest', maxWaitTime: 100 });
      for await (const { partition, key, value } of stream)
        if (messages.push({ partition, key: String(key), value: value ? String(value) : null }) === count)
          break;
      return messages;
    } finally {
      await consumer.close(true);
    }
  }

  get #client() {
    return { clientId: 'test', bootstrapBrokers: [this.address] };
  }

  async #administer<Value>(use: (admin: Admin) => Promise<Value>): Promise<Value> {
    const admin = new Admin({ ...this.#client, retries: 0 });
    return await use(admin).finally(() => admin.close());
  }
}
