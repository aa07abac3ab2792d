/**
 * Runs the pods of deploy/kubernetes.yaml in a `Lab`. The test plays controller, kubelet and DNS by their documented rules:
 * in which order pods start, when their names resolve, and where probes come from.
 */
import { chmodSync, cpSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { LOADER } from '../loader.ts';
import { asUser, deployFile, documented, expectProxyWorks, inImage, labOfTest, until } from './files.ts';
import {
  HAS_LAB,
  type Host,
  type Lab,
  LEFT_OUT,
  type Mount,
  type Program,
  ROOT,
  type Running,
} from './lab.ts';

type Labels = Record<string, string>;
type Probe = { httpGet?: { path: string; port: string }; tcpSocket?: { port: string } };

interface Container extends Record<'startupProbe' | 'readinessProbe' | 'livenessProbe', Probe> {
  args: string[];
  lifecycle: { preStop: { exec: { command: string[] } } };
  env: { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
  ports: { name: string; containerPort: number }[];
  volumeMounts: { name: string; mountPath: string; readOnly?: boolean }[];
}

interface PodSpec {
  containers: Container[];
  securityContext: { runAsUser: number };
  volumes: { name: string; secret?: { secretName: string }; configMap?: { name: string } }[];
}

interface StatefulSet {
  replicas: number;
  serviceName: string;
  podManagementPolicy?: string;
  template: { metadata: { labels: Labels }; spec: PodSpec };
}

const NAMESPACE = 'default';
const resources = parseAllDocuments(deployFile('kubernetes.yaml')).map((document) => document.toJS());

function resource<T>(kind: string, name = 'envelopedb'): T {
  const found = resources.find((one) => one.kind === kind && one.metadata.name === name);
  expect(found, `${kind} ${name}`).toBeDefined();
  return found.spec ?? found.data;
}

const set = resource<StatefulSet>('StatefulSet');
const peers = resource<{ clusterIP: string; publishNotReadyAddresses?: boolean; selector: Labels }>(
  'Service',
  set.serviceName,
);
const [container] = set.template.spec.containers;

class Pod {
  readonly name: string;
  readonly dnsName: string;
  readonly #lab: Lab;
  readonly #kubelet: Host;
  #life: { host: Host; running: Running; program: Program } | null = null;

  constructor(lab: Lab, kubelet: Host, ordinal: number) {
    this.name = `envelopedb-${ordinal}`;
    this.dnsName = `${this.name}.${set.serviceName}.${NAMESPACE}.svc`;
    this.#lab = lab;
    this.#kubelet = kubelet;
  }

  get life(): { host: Host; running: Running; program: Program } {
    return this.#life ?? expect.fail(`${this.name} does not run`);
  }

  /** Creates the pod with a new address. Its name does not resolve yet. */
  async create(): Promise<void> {
    const fields: Labels = { 'metadata.name': this.name, 'metadata.namespace': NAMESPACE };
    const environment: Labels = {};
    const expand = (text: string) =>
      text.replace(/\$\((\w+)\)/g, (whole, name) => environment[name] ?? whole);
    for (const { name, value = '', valueFrom } of container.env)
      environment[name] = valueFrom ? fields[valueFrom.fieldRef.fieldPath] : expand(value);
    const { volumes, securityContext } = set.template.spec;
    const mounts = container.volumeMounts.map(({ name, mountPath, readOnly }): Mount => {
      const { secret, configMap } = volumes.find((volume) => volume.name === name) ?? {};
      const source = secret
        ? `secret/${secret.secretName}`
        : configMap
          ? `config/${configMap.name}`
          : `${name}-${this.name}`;
      return { source: this.#lab.makeDirectory(source), target: mountPath, access: readOnly ? 'ro' : 'rw' };
    });
    this.#lab.makeDirectory(`data-${this.name}/lost+found`);
    const host = await this.#lab.addHost();
    const program = inImage({
      command: container.args.map(expand),
      environment,
      mounts,
      user: securityContext.runAsUser,
    });
    this.#life = { host, running: this.#lab.start(host, program), program };
  }

  async probe(kind: 'startupProbe' | 'readinessProbe' | 'livenessProbe'): Promise<void> {
    const { httpGet, tcpSocket } = container[kind];
    const port = container.ports.find(({ name }) => name === (httpGet ?? tcpSocket)?.port)?.containerPort;
    const { address } = this.life.host;
    const script = httpGet
      ? `http.get('http://${address}:${port}${httpGet.path}', ({ statusCode }) => process.exit(statusCode < 400 ? 0 : 3))`
      : `net.connect(${port}, '${address}', () => process.exit(0))`;
    await this.#lab.run(this.#kubelet, { command: ['node', '-e', script] });
  }

  async publish(): Promise<void> {
    if (!peers.publishNotReadyAddresses) await until(() => this.probe('readinessProbe'));
    this.#lab.setName(this.dnsName, this.life.host.address);
  }

  async becomeReady(): Promise<void> {
    await until(() => this.probe('startupProbe'));
    await this.publish();
    await until(() => this.probe('readinessProbe'));
  }

  /** Runs the hook as in the pod's container, without its sleep. */
  async preStop(): Promise<string> {
    const { host, program } = this.life;
    const command = container.lifecycle.preStop.exec.command.map((word) => word.replace(/^sleep \d+;/, ''));
    return await this.#lab.run(host, { ...program, command });
  }

  async delete(): Promise<void> {
    expect(await this.life.running.stop()).toBe(0);
    this.#lab.setName(this.dnsName, null);
  }
}

/** @param behindService A pod that the service `envelopedb` leads to. */
async function expectSidecarWorks(lab: Lab, behindService: Host): Promise<void> {
  const { initContainers, volumes } = parseAllDocuments(deployFile('sidecar.yaml'))[0].toJS().spec.template
    .spec;
  const [{ args, env, ports, startupProbe, volumeMounts }]: Container[] = initContainers;
  const creation = documented('Kubernetes', `generic ${volumes[0].secret.secretName}`);
  const source = lab.makeDirectory('secret/proxy');
  for (const [, file] of creation.matchAll(/--from-file=(\S+)/g))
    cpSync(join(lab.directory, file), join(source, basename(file)));
  // Kubernetes makes the files of a secret readable by all.
  chmodSync(join(source, 'proxy.key'), 0o644);
  chmodSync(join(source, 'proxy.crt'), 0o644);
  lab.setName('envelopedb', behindService.address);
  const host = await lab.addHost();
  const environment = Object.fromEntries(env.map(({ name, value = '' }) => [name, value]));
  const mounts: Mount[] = [
    { source, target: volumeMounts[0].mountPath, access: 'ro' },
    // The image's working directory.
    { source: lab.makeDirectory('sidecar'), target: '/data', access: 'ro' },
  ];
  const sidecar = lab.start(host, inImage({ command: args, environment, mounts }));
  const port = ports.find(({ name }) => name === startupProbe.httpGet?.port)?.containerPort;
  const probe = `http.get('http://${host.address}:${port}${startupProbe.httpGet?.path}', ({ statusCode }) => process.exit(statusCode < 400 ? 0 : 3))`;
  await until(() => lab.run(behindService, { command: ['node', '-e', probe] }));
  await expectProxyWorks(lab, host, 'envelopedb:9001');
  expect(await sidecar.stop()).toBe(0);
}

it('both services and the disruption budget select the pods, and the budget keeps a majority running', () => {
  const { labels } = set.template.metadata;
  expect(peers).toMatchObject({ clusterIP: 'None', selector: labels });
  expect(resource('Service')).toMatchObject({
    selector: labels,
    ports: [{ port: container.ports[0].containerPort }],
  });
  expect(resource('PodDisruptionBudget')).toEqual({
    maxUnavailable: (set.replicas - 1) / 2,
    selector: { matchLabels: labels },
  });
});

it.skipIf(!HAS_LAB)(
  `the pods form a cluster, are updated under load, and recover from a lost volume${LEFT_OUT}`,
  async () => {
    const lab = labOfTest();
    const outside = await lab.addHost();
    await lab.shell(outside, documented('Kubernetes', 'certificates.sh'));
    const creation = documented('Kubernetes', 'create secret');
    const secret = lab.makeDirectory(`secret/${/generic (\S+)/.exec(creation)?.[1]}`);
    for (const [, file] of creation.matchAll(/--from-file=(\S+)/g))
      cpSync(join(lab.directory, file), join(secret, basename(file)));
    const config = lab.makeDirectory('config/envelopedb');
    for (const [name, text] of Object.entries(resource<Labels>('ConfigMap')))
      writeFileSync(join(config, name), text);

    const pods = Array.from({ length: set.replicas }, (_none, ordinal) => new Pod(lab, outside, ordinal));
    for (const pod of pods) {
      await pod.create();
      if (set.podManagementPolicy !== 'Parallel') await pod.becomeReady();
    }
    for (const pod of pods) await until(() => pod.probe('startupProbe'));
    await pods[0].probe('livenessProbe');
    await expect(pods[0].probe('readinessProbe')).rejects.toThrow('ended with 3');
    await Promise.all(pods.map((pod) => pod.becomeReady()));
    // A forwarded port arrives on the pod's loopback.
    await until(() => lab.shell(pods[0].life.host, documented('Kubernetes', 'users.txt')));

    await expectSidecarWorks(lab, pods[0].life.host);

    const names = pods.map(({ dnsName }) => dnsName);
    const writer = lab.start(
      outside,
      lab.inDirectory(['node', '--import', LOADER, join(ROOT, 'test/deploy/writer.ts'), ...names]),
    );
    await until(() => expect(writer.output()).toContain('writing'));
    for (const pod of pods.toReversed()) {
      expect(await pod.preStop()).toContain('may be stopped');
      await pod.delete();
      await pod.create();
      await pod.becomeReady();
    }
    expect(await writer.finish(), writer.output()).toBe(0);
    const count = /acknowledged (\d+)/.exec(writer.output())?.[1];

    lab.setName('envelopedb', pods[0].life.host.address);
    await pods[2].delete();
    await until(() => lab.shell(pods[0].life.host, documented('Kubernetes', 'member remove')));
    writeFileSync(
      join(config, 'envelopedb-2.toml'),
      /join = ".*"/.exec(deployFile('kubernetes.yaml'))?.[0] ?? '',
    );
    rmSync(join(lab.directory, 'data-envelopedb-2'), { recursive: true });
    await pods[2].create();
    await pods[2].becomeReady();
    const ask = (words: string) => lab.shell(outside, `${words} ${asUser('admin')}`);
    await until(async () =>
      expect(await ask('envelopedb member list --node envelopedb:9001')).toContain(
        `4 ${names[2]}:9001 voter`,
      ),
    );
    expect(await until(() => ask(`echo GET counter | envelopedb cli ${names[2]}:9001`))).toBe(`${count}\n`);
    expect(lab.log).not.toContain('unprotected');
  },
  400_000,
);
