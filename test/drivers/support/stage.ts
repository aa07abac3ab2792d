/** Everything that the conformance cases run against: two clusters, their users, certificates and a closed port. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { generate } from 'selfsigned';
import { ask, Operator } from '../../../bench/shards/operator.ts';
import { type Authority, makeAuthority } from '../../process/certificates.ts';
import { eventually, ProcessCluster } from '../../process/cluster.ts';
import type { Agent } from './agent.ts';
import type { Case, Target } from './cases.ts';
import type { Variables } from './patterns.ts';
import { playCase } from './play_case.ts';
import { type Certificate, ClusterProxy } from './proxy.ts';

const HOST = '127.0.0.1';
const SHARDS = 4;
/** The cases test drivers, so a busy machine should cause no elections. */
const PATIENT = ['--election-timeout-ms', '2000', '--no-leader-timeout-ms', '9000'];
const USERS_MS = 60_000;

const USERS: Readonly<Record<string, readonly string[]>> = {
  writer: ['>secret', '~*', '+@all'],
  'odd@user:/': ['>p@ss:w/rd%?#+ é', '~*', '+@all'],
  reader: ['>secret', '%R~*', '+@read', '+@connection'],
  limited: ['>secret', '~mine:*', 'bucket:case-*', '+@all'],
  certified: ['~certified:*', '+@all'],
};

export class Stage {
  readonly #stops: (() => unknown)[] = [];
  #clusters: ProcessCluster[] = [];
  #certificate: Certificate | undefined;
  /** The variables that are the same for all cases. */
  #variables: Variables = {};
  #runs = 0;

  /** Call `stop` even if this fails. */
  async start(): Promise<void> {
    const [authority, other] = await Promise.all([makeAuthority(), makeAuthority()]);
    this.#stops.push(authority.remove, other.remove);
    const { flags, tls } = await authority.issue();
    this.#certificate = tls;
    const sharded = await this.#startCluster([...flags, '--tls-clients', 'accept']);
    const unsplit = await this.#startCluster([]);
    await sharded.leader();
    await (await Operator.of(sharded)).operate(`SHARD SPLIT INTO ${SHARDS}`);
    await createUsers(sharded);
    await unsplit.leader();

    const misnamed = await ClusterProxy.start([sharded.ports[0]], await certificateOfAnotherHost(authority));
    this.#stops.push(() => misnamed.stop());
    this.#variables = {
      ca: encodeURIComponent(authority.caFile),
      otherCa: encodeURIComponent(other.caFile),
      certificate: await certificateParameters(authority),
      otherCertificate: await certificateParameters(other),
      misnamedHost: hostsOf(misnamed.ports),
      deadHost: hostsOf([await this.#closedPort()]),
    };
  }

  async play(one: Case, target: Target, agent: Agent): Promise<void> {
    const nodePorts = this.#clusters[target === 'unsplit' ? 1 : 0].ports;
    const certificate = target === 'tls' ? this.#certificate : undefined;
    const start = one.proxy === 'regions' ? ClusterProxy.startWithRegions : ClusterProxy.start;
    const proxy = one.proxy ? await start(nodePorts, certificate) : null;
    const [scheme, query] =
      target === 'tls' ? ['envelopedbs', `?ca=${this.#variables.ca}`] : ['envelopedb', ''];
    const bucket = `case-${++this.#runs}-x`;
    const urlOf = (ports: readonly number[]): string => `${scheme}://${hostsOf(ports)}/${bucket}${query}`;
    const variables = {
      ...this.#variables,
      scheme,
      query,
      bucket,
      hosts: hostsOf(nodePorts),
      host: hostsOf([nodePorts[this.#runs % nodePorts.length]]),
      url: urlOf(proxy?.ports ?? nodePorts),
      directUrl: urlOf(nodePorts),
      proxyHost: proxy === null ? undefined : hostsOf([proxy.ports[0]]),
    };
    await playCase(one, agent, variables, proxy).finally(() => proxy?.stop());
  }

  /** Rejects if a node has crashed. */
  async stop(): Promise<void> {
    const broken = this.#clusters.find((cluster) => !cluster.ports.every((port) => cluster.isRunning(port)));
    for (const stop of this.#stops.reverse()) await stop();
    if (broken !== undefined) throw new Error(`a node has ended:\n${broken.log}`);
  }

  async #startCluster(flags: readonly string[]): Promise<ProcessCluster> {
    const cluster = await ProcessCluster.start([...PATIENT, ...flags]);
    this.#stops.push(() => cluster.stop());
    this.#clusters.push(cluster);
    return cluster;
  }

  /** The local end of a connection: nothing listens on that port, and nothing else can take it. */
  async #closedPort(): Promise<number> {
    const server = createServer((accepted) => accepted.on('error', () => {})).listen(0, HOST);
    await once(server, 'listening');
    const socket = connect({ host: HOST, port: (server.address() as AddressInfo).port, localAddress: HOST });
    await once(socket, 'connect');
    this.#stops.push(() => {
      socket.destroy();
      server.close();
    });
    return (socket.address() as AddressInfo).port;
  }
}

export function hostsOf(ports: readonly number[]): string {
  return ports.map((port) => `${HOST}:${port}`).join(',');
}

/** Returns once every node knows the users. */
async function createUsers(cluster: ProcessCluster): Promise<void> {
  for (const [name, rules] of Object.entries(USERS))
    await ask(cluster.ports[0], ['ACL', 'SETUSER', name, 'on', ...rules]);
  for (const port of cluster.ports) {
    const client = await cluster.connect(port);
    await eventually('the users on every node', USERS_MS, async () => {
      const reply = await client.command('ACL', 'USERS');
      return (reply.type === 'array' && reply.items?.length === Object.keys(USERS).length + 1) || null;
    }).finally(() => client.close());
  }
}

/** The URL's parameters for a certificate of the user `certified`. */
async function certificateParameters(authority: Authority): Promise<string> {
  const [, cert, , key] = (await authority.issue('certified')).flags;
  return `cert=${encodeURIComponent(cert)}&key=${encodeURIComponent(key)}`;
}

async function certificateOfAnotherHost(authority: Authority): Promise<Certificate> {
  const ca = await authority.intermediate();
  const { cert, private: key } = await generate([{ name: 'commonName', value: 'elsewhere.invalid' }], {
    keyType: 'ec',
    algorithm: 'sha256',
    ca,
    extensions: [{ name: 'subjectAltName', altNames: [{ type: 2, value: 'elsewhere.invalid' }] }],
  });
  return { cert: `${cert}\n${ca.cert}`, key };
}
