/** A Kubernetes for one test of the chart: a real control plane, whose pods run in a `Lab`, and a user's machine beside them. */
import { join } from 'node:path';
import { expect, onTestFinished, vi } from 'vitest';
import { LOADER } from '../loader.ts';
import { ControlPlane, HAS_KUBERNETES, NO_KUBERNETES } from './control_plane.ts';
import { documented, labOfTest } from './files.ts';
import { Kubelet } from './kubelet.ts';
import { type Family, HAS_LAB, type Host, type Lab, LEFT_OUT, ROOT, type Running } from './lab.ts';
import type { LoadReport } from './proxy_load.ts';

export const HAS_SITE = HAS_KUBERNETES && HAS_LAB;
export const NO_SITE = NO_KUBERNETES || LEFT_OUT;

export const NAMESPACE = 'shop';
export const PROXY_HOST = `envelopedb-proxy.${NAMESPACE}.svc`;
export const memberAddress = (ordinal: number): string =>
  `envelopedb-${ordinal}.envelopedb-peers.${NAMESPACE}.svc:9001`;

/** For steps in which several pods start, one after another. */
export function eventually<T>(check: () => T | Promise<T>): Promise<T> {
  return vi.waitFor(check, { timeout: 240_000, interval: 500 });
}

interface Workload {
  metadata: { generation: number };
  spec: { replicas: number };
  status: Partial<
    Record<'observedGeneration' | 'replicas' | 'readyReplicas' | 'updatedReplicas' | 'succeeded', number>
  >;
}

export class HelmSite {
  readonly lab: Lab;
  readonly plane: ControlPlane;
  readonly kubelet: Kubelet;
  /** The user's machine. */
  readonly outside: Host;

  private constructor(lab: Lab, plane: ControlPlane, outside: Host) {
    this.lab = lab;
    this.plane = plane;
    this.outside = outside;
    this.kubelet = new Kubelet(plane, lab, outside);
  }

  /** No pod runs until `kubelet.start()`. */
  static async open(family?: Family): Promise<HelmSite> {
    const lab = labOfTest(family);
    const site = new HelmSite(lab, new ControlPlane(), await lab.addHost());
    onTestFinished(async () => {
      await site.kubelet.close();
      await site.plane.close();
    });
    await site.plane.start(family);
    site.plane.startControllers();
    await site.plane.addNamespace(NAMESPACE);
    await site.shell(`kubectl config set-context --current --namespace ${NAMESPACE}`);
    return site;
  }

  /** Runs a line with helm or kubectl, in the lab's directory. `kubectl exec` needs a real kubelet, so the pod runs its command. */
  shell(line: string): Promise<string> {
    const [, pod, command] = /^kubectl .*exec (\S+) -- (.*)/.exec(line) ?? [];
    if (pod !== undefined) return this.kubelet.pod(pod).exec(command.split(' '));
    return this.plane.run('sh', ['-ec', line], this.lab.directory);
  }

  /** Runs the manual's command that contains these words. */
  manual(words: string, more = ''): Promise<string> {
    return this.shell(`${documented('Helm', words)} ${more}`.trim());
  }

  /** What a port shows a client: the serial number and the names of its certificate. */
  certificateAt(address: string): Promise<string> {
    const [host, port] = address.split(':');
    const show =
      'const { serialNumber, subjectaltname } = this.getPeerCertificate(); console.log(serialNumber, subjectaltname); this.destroy()';
    const script = `tls.connect(${port}, '${host}', { ca: fs.readFileSync('ca.crt') }, function () { ${show} })`;
    return this.lab.run(this.outside, this.lab.inDirectory(['node', '-e', script]));
  }

  admin(words: string, pod = 'envelopedb-0'): Promise<string> {
    return this.shell(`kubectl exec ${pod} -- sh /etc/envelopedb/scripts/admin ${words}`);
  }

  /** Runs the commands of Helm's notes that write `ca.crt` and `password`. */
  async fetchLogin(notes: string): Promise<void> {
    for (const line of notes.match(/^.* get secret .*$/gm) ?? expect.fail(notes)) await this.shell(line);
  }

  /** Makes the request of the chart's PodMonitor. */
  async metrics(): Promise<string> {
    const { 'envelopedb-auth': passwords } = await this.plane.secrets(NAMESPACE);
    const options = `{ ca: fs.readFileSync('ca.crt'), auth: 'envelopedb-metrics:${passwords['metrics-password']}' }`;
    const script = `https.get('https://envelopedb.${NAMESPACE}.svc:9101/metrics', ${options}, (answer) => answer.pipe(process.stdout))`;
    return await this.lab.run(this.outside, this.lab.inDirectory(['node', '-e', script]));
  }

  /** Waits until all pods are up to date and ready, and all jobs have succeeded. */
  async settle(): Promise<void> {
    const list = (group: string, kind: string) =>
      this.plane.list<Workload>(`/apis/${group}/v1/namespaces/${NAMESPACE}/${kind}`);
    await eventually(async () => {
      for (const { metadata, spec, status } of [
        ...(await list('apps', 'statefulsets')),
        ...(await list('apps', 'deployments')),
      ]) {
        const { replicas } = spec;
        expect(status, metadata.name).toMatchObject({
          observedGeneration: metadata.generation,
          replicas,
          readyReplicas: replicas,
          updatedReplicas: replicas,
        });
      }
      for (const { metadata, status } of await list('batch', 'jobs'))
        expect(status.succeeded, metadata.name).toBe(1);
    });
  }

  /** Waits until exactly the first `count` pods are voters, and no shard has work left. Returns their ids. */
  async expectVoters(count: number): Promise<number[]> {
    await this.settle();
    return await eventually(async () => {
      const members = [...(await this.admin('member list')).matchAll(/^(\d+) (\S+) (\w+)/gm)];
      const addresses = Array.from({ length: count }, (_none, ordinal) => memberAddress(ordinal));
      expect(members.map(([, , address, role]) => `${address} ${role}`).sort()).toEqual(
        addresses.map((one) => `${one} voter`),
      );
      expect(await this.admin('shard status')).toMatch(/^(the cluster has no shards|\d+ shards, settled\n)/);
      return addresses.map((address) => Number(members.find((member) => member[2] === address)?.[1]));
    });
  }

  #startClient(file: string, args: readonly string[]): Running {
    const command = ['node', '--import', LOADER, join(ROOT, 'test/deploy', file), ...args];
    return this.lab.start(this.outside, this.lab.inDirectory(command));
  }

  /** Starts a client without a login. The result checks that every address has asked it for one, and none has served it. */
  watchLogins(addresses: readonly string[]): () => Promise<void> {
    const client = this.#startClient('anonymous_client.ts', addresses);
    return async () => {
      for (const address of addresses)
        await eventually(() => expect(client.output()).toContain(`${address} -NOAUTH`));
      await client.stop('SIGKILL');
      expect(client.output()).not.toContain('PONG');
    };
  }

  /** Starts writing through the proxy. The result ends that, and checks that there was no error and nothing is lost. */
  async startLoad(): Promise<(pod?: string) => Promise<LoadReport>> {
    const client = this.#startClient('proxy_load.ts', [PROXY_HOST]);
    await eventually(() => expect(client.output()).toMatch(/writing|errors/));
    return async (pod) => {
      void client.finish();
      await eventually(() => expect(client.output()).toContain('errors'));
      const report: LoadReport = JSON.parse(client.output().trim().split('\n').at(-1) ?? '');
      expect(report.errors).toEqual([]);
      await this.expectCounts(report, pod);
      return report;
    };
  }

  async expectCounts({ counts }: LoadReport, pod = 'envelopedb-0'): Promise<void> {
    const stored = await this.admin(`cli MGET ${Object.keys(counts).join(' ')}`, pod);
    expect(stored.trim().split('\n').map(Number)).toEqual(Object.values(counts));
  }
}
