/** What the chart renders, judged by a real API server. No pod runs here: see `helm_install.long.test.ts`. */
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { CHART, ControlPlane, HAS_KUBERNETES, NO_KUBERNETES } from './control_plane.ts';
import { until } from './files.ts';
import { expand, type PodSpec } from './pod.ts';

interface Resource {
  apiVersion: string;
  kind: string;
  metadata: { name: string; namespace: string };
  spec?: { template?: { metadata: object; spec: PodSpec } };
}

/** A namespace that YAML would take for a number. */
const NAMESPACE = '2027';
const ODD_TEXT = `a: "b" 'c' #d $(POD) $$ \\ {{ e }}`;
const CUSTOM_KINDS = {
  'cert-manager.io': ['Issuer', 'Certificate'],
  'monitoring.coreos.com': ['PodMonitor', 'PrometheusRule'],
};

const EVERYTHING = {
  replicas: 5,
  shards: 16,
  holdRevision: 21,
  image: { repository: 'registry.example:5000/envelopedb', tag: '1.10', pullSecrets: ['123'] },
  settings: { 'log-format': 'json', 'log-bytes': 1_073_741_824, 'server-name': ODD_TEXT },
  storage: { className: 'true', size: '1Ti' },
  antiAffinity: 'required',
  topologySpreadConstraints: [
    { maxSkew: 1, topologyKey: 'topology.kubernetes.io/zone', whenUnsatisfiable: 'DoNotSchedule' },
  ],
  nodeSelector: { fast: 'yes' },
  tolerations: [{ key: 'databases', operator: 'Exists' }],
  priorityClassName: 'system-cluster-critical',
  podLabels: { team: 'no', 'app.kubernetes.io/component': 'ignored' },
  podAnnotations: { note: `${ODD_TEXT}\nmore` },
  tls: { extraNames: ['db.example'], certManager: { enabled: true } },
  proxy: {
    enabled: true,
    settings: { 'timeout-ms': '30s' },
    service: { type: 'LoadBalancer', annotations: { a: '1' } },
  },
  backup: { to: `s3://bucket/${ODD_TEXT}` },
  restore: { from: `s3://bucket/${ODD_TEXT}`, at: '2027-01-04 12:00:00 +01:00' },
  backupStore: {
    endpoint: 'http://store.example:9000',
    region: 'no',
    credentialsSecret: '1e3',
    encryptionKeySecret: 'null',
    serviceAccountAnnotations: { 'eks.amazonaws.com/role-arn': 'arn:aws:iam::1:role/backup' },
  },
  changes: {
    123: {
      to: 'kafka+tls://user@kafka:9093/shop',
      options: [`--prefix=${ODD_TEXT}`],
      secret: 'no',
      secretKeys: ['password', 'ca.crt'],
    },
    ['c'.repeat(32)]: { to: '/data/events.jsonl', source: 's3://bucket/shop', storage: { size: '1Ti' } },
  },
  monitoring: { podMonitor: true, rules: true, labels: { release: 'on' } },
};
const EXISTING_SECRETS = {
  auth: { existingSecret: 'auth' },
  tls: { existingSecret: 'tls' },
  proxy: { enabled: true, existingSecret: 'proxy' },
};
const STANDBY_OF_HISTORY = {
  ...EVERYTHING,
  replicas: 3,
  auth: EXISTING_SECRETS.auth,
  restore: {},
  standby: { of: `s3://bucket/${ODD_TEXT}`, history: '123456789012' },
};

describe.skipIf(!HAS_KUBERNETES)(`the chart${NO_KUBERNETES}`, () => {
  const plane = new ControlPlane();
  const helm = (action: string, release: string, values: object, ...flags: string[]) =>
    plane.run('helm', [
      action,
      release,
      CHART,
      `--namespace=${NAMESPACE}`,
      `--values=${plane.fileOf(values)}`,
      ...flags,
    ]);
  const render = async (values: object, release = 'db'): Promise<Resource[]> =>
    parseAllDocuments(await helm('template', release, values, '--dry-run=server'), {
      version: '1.1',
    }).flatMap((one) => one.toJS() ?? []);
  const templateOf = (resources: Resource[], kind: string, name: string) =>
    resources.find((one) => one.kind === kind && one.metadata.name === name)?.spec?.template ??
    expect.fail(name);

  function create(resource: Resource, query = 'dryRun=All&fieldValidation=Strict'): Promise<unknown> {
    const { apiVersion, kind, metadata } = resource;
    const group = apiVersion === 'v1' ? 'api' : 'apis';
    const scope = metadata.namespace === undefined ? '' : `/namespaces/${metadata.namespace}`;
    return plane.call(
      'POST',
      `/${group}/${apiVersion}${scope}/${kind.toLowerCase().replace(/y$/, 'ie')}s?${query}`,
      resource,
    );
  }

  /** The security standard is enforced only on pods, so this makes one from each template. */
  async function expectAccepted(resources: Resource[]): Promise<void> {
    for (const resource of resources) {
      // A pod's account must exist.
      if (resource.kind === 'ServiceAccount') await create(resource, '');
      else await create(resource);
      const { template } = resource.spec ?? {};
      if (template === undefined) continue;
      const { name, namespace } = resource.metadata;
      const data = { name: 'data', persistentVolumeClaim: { claimName: 'data' } };
      const spec = { ...template.spec, volumes: [...template.spec.volumes, data] };
      await create({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { ...template.metadata, name, namespace },
        spec,
      } as Resource);
    }
  }

  beforeAll(async () => {
    await plane.start();
    await plane.addNamespace(NAMESPACE);
    await create(
      { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default', namespace: NAMESPACE } },
      '',
    );
    // These definitions accept any fields.
    const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
    for (const [group, kinds] of Object.entries(CUSTOM_KINDS))
      for (const kind of kinds) {
        const plural = `${kind.toLowerCase()}s`;
        await plane.call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
          metadata: { name: `${plural}.${group}` },
          spec: {
            group,
            scope: 'Namespaced',
            names: { kind, plural },
            versions: [{ name: 'v1', served: true, storage: true, schema }],
          },
        });
        await until(() => plane.list(`/apis/${group}/v1/${plural}`));
      }
  });
  afterAll(() => plane.close());

  it("passes Helm's lint", async () => {
    for (const values of [{}, EVERYTHING])
      await plane.run('helm', ['lint', '--strict', CHART, `--values=${plane.fileOf(values)}`]);
  });

  it.each([
    ['the defaults', 'envelopedb', {}],
    ['every feature', 'all', EVERYTHING],
    ['a release whose name is long', 'a'.repeat(53), EVERYTHING],
    ['the longest name that stays whole', 'b'.repeat(35), EVERYTHING],
    ['a release whose name suits no service', '1.0', EVERYTHING],
    ['existing secrets', 'existing', EXISTING_SECRETS],
    ['one node', 'one', { replicas: 1, founders: 1, shards: 2, settings: { answers: 'redis' } }],
    ['a standby', 'near', { ...EXISTING_SECRETS, standby: { of: 'db:9001', setAside: 'true' } }],
    [
      'a standby with a login of its own',
      'login',
      { ...EXISTING_SECRETS, standby: { of: '[::1]:9001', secret: '1', secretKeys: ['tls.crt', 'tls.key'] } },
    ],
    ['a standby of a history', 'far', STANDBY_OF_HISTORY],
    [
      'an issuer of the user',
      'issuer',
      { tls: { certManager: { enabled: true, issuerRef: { kind: 'ClusterIssuer', name: 'ours' } } } },
    ],
    [
      'a backup on a claim',
      'claim',
      {
        ...EXISTING_SECRETS,
        backup: { to: '/backups/new' },
        restore: { from: '/backups/old' },
        backupStore: { existingClaim: 'backups' },
      },
    ],
  ])('with %s is accepted under the restricted security standard', async (_what, release, values) => {
    const resources = await render(values, release);
    await expectAccepted(resources);
    // The StatefulSet's name and a hash become a label.
    expect(resources.find(({ kind }) => kind === 'StatefulSet')?.metadata.name).toMatch(
      /^(?=.*envelopedb).{1,52}$/,
    );
  });

  it('would be refused with a pod that runs as root', async () => {
    const resources = await render({ ...EXISTING_SECRETS, podSecurityContext: { runAsUser: 0 } });
    await expect(expectAccepted(resources)).rejects.toThrow('violates PodSecurity');
  });

  it("passes a user's text to the programs unchanged", async () => {
    const resources = await render(EVERYTHING);
    const [first] = templateOf(resources, 'StatefulSet', 'db-envelopedb').spec.initContainers ?? [];
    const [backup] = templateOf(resources, 'Deployment', 'db-envelopedb-backup').spec.containers;
    const words = [...(first.args ?? []), ...(first.env ?? []).map(({ value = '' }) => value)];
    const expanded = (texts: string[] = []) => texts.map((text) => expand(text, { POD: 'expanded' }));
    expect(expanded(words)).toEqual(
      expect.arrayContaining([
        `--server-name=${ODD_TEXT}`,
        '--log-bytes=1073741824',
        ...Object.values(EVERYTHING.restore),
      ]),
    );
    expect(expanded(backup.args)).toContain(EVERYTHING.backup.to);
    const [stream] = templateOf(resources, 'Deployment', 'db-envelopedb-changes-123').spec.containers;
    expect(expanded(stream.args)).toEqual(
      expect.arrayContaining([`--prefix=${ODD_TEXT}`, '--to-tls-ca=/etc/envelopedb/login/ca.crt']),
    );
  });

  it('gives a standby its source and its key, and runs nothing beside it that needs a primary', async () => {
    const resources = await render(STANDBY_OF_HISTORY);
    const [{ args = [] }] = templateOf(resources, 'StatefulSet', 'db-envelopedb').spec.containers;
    expect(args.map((text) => expand(text, {}))).toEqual(
      expect.arrayContaining([
        `--standby-of=${STANDBY_OF_HISTORY.standby.of}`,
        '--encryption-key-file=/etc/envelopedb/encryption/encryption-key',
      ]),
    );
    const others = resources.filter(({ kind }) => kind === 'Deployment' || kind === 'Job');
    expect(others.map(({ metadata }) => metadata.name.replace('db-envelopedb-', '')).sort()).toEqual([
      `changes-${'c'.repeat(32)}`,
      'proxy',
      'shrink',
    ]);
  });

  it("has the manual's alerts as rules", async () => {
    const rule = (await render(EVERYTHING)).find(({ kind }) => kind === 'PrometheusRule');
    expect(rule?.spec).toEqual(parse(readFileSync('docs/monitoring/alerts.yml', 'utf8')));
  });

  it('renders the same each time with existing secrets, as Argo CD needs', async () => {
    const blind = () => helm('template', 'db', EXISTING_SECRETS);
    expect(await blind()).toEqual(await blind());
  });

  it('changes no running pod for other replicas or shards', async () => {
    const templates = async (values: object) =>
      (await render(values)).filter(({ kind }) => kind !== 'Job').map(({ spec }) => spec?.template);
    expect(await templates({ ...EVERYTHING, replicas: 7, shards: 32 })).toEqual(await templates(EVERYTHING));
  });

  it.each([
    [{ replica: 5 }, 'replica'],
    [{ replicas: 1 }, 'cannot be below founders'],
    [{ settings: { clear: 'true' } }, 'clear'],
    [{ resources: { limits: { memory: null } } }, 'memory'],
    [{ backup: { to: 'bucket/prefix' } }, /backup.to/],
    [{ backup: { to: '/backups' } }, 'needs a volume'],
    [{ restore: { at: 'noon' } }, 'needs restore.from'],
    [{ standby: { of: 'db:9001' } }, 'auth.existingSecret'],
    [{ ...EXISTING_SECRETS, standby: { of: 'db:9001' }, replicas: 5 }, 'exactly its founders'],
    [{ tls: { authoritySecret: 'missing' } }, 'this namespace lacks'],
    [{ changes: { shop: { to: 'redis://:secret@redis:6379' } } }, 'put it into a secret'],
    [{ tls: { existingSecret: 'tls', certManager: { enabled: true } } }, 'only one of'],
    [{ tls: { existingSecret: 'tls' }, proxy: { enabled: true } }, 'proxy.existingSecret'],
  ])('refuses %j', async (values, message) => {
    await expect(render(values)).rejects.toThrow(message);
  });

  it('refuses to generate secrets where it cannot see those that exist', async () => {
    for (const values of [{}, { auth: EXISTING_SECRETS.auth }, { tls: EXISTING_SECRETS.tls }])
      await expect(helm('template', 'db', values)).rejects.toThrow('new ones would replace them');
  });

  it('keeps its secrets through a new installation, and its founders through an upgrade', async () => {
    await helm('install', 'kept', { proxy: { enabled: true } });
    const secrets = await plane.secrets(NAMESPACE);
    const authority = new X509Certificate(secrets['kept-envelopedb-tls']['ca.crt']);
    const proxy = new X509Certificate(secrets['kept-envelopedb-proxy-tls']['tls.crt']);
    expect(proxy.verify(authority.publicKey)).toBe(true);
    await expect(helm('upgrade', 'kept', { replicas: 5, founders: 5 })).rejects.toThrow(
      'founders cannot change from 3 to 5',
    );

    await plane.run('helm', ['uninstall', 'kept', `--namespace=${NAMESPACE}`]);
    await helm('install', 'kept', {});
    expect(await plane.secrets(NAMESPACE)).toEqual(secrets);
  });
});
