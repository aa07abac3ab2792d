/** The life of a release, by the manual's commands, under load through the proxy. */
import { execSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { hasProgram } from './control_plane.ts';
import { documented } from './files.ts';
import {
  eventually,
  HAS_SITE,
  HelmSite,
  memberAddress,
  NAMESPACE,
  NO_SITE,
  PROXY_HOST,
} from './helm_site.ts';

const UPGRADE = 'helm upgrade envelopedb deploy/helm/envelopedb --reset-then-reuse-values';

async function install(values: string): Promise<HelmSite> {
  const site = await HelmSite.open();
  await site.kubelet.start();
  await site.fetchLogin(
    await site.manual('helm install envelopedb', `--set proxy.enabled=true,proxy.replicas=1,${values}`),
  );
  await site.settle();
  return site;
}

const nodeStarts = ({ kubelet }: HelmSite): string[] =>
  kubelet.starts.filter((name) => /^envelopedb-\d+$/.test(name));

/** Runs MinIO on a host of the lab, with the bucket `backups`. Returns its endpoint. */
async function startStore(
  { lab, outside }: HelmSite,
  login: { KEY_ID: string; KEY: string },
): Promise<string> {
  const host = await lab.addHost();
  const program = realpathSync(execSync('command -v minio', { encoding: 'utf8' }).trim());
  lab.makeDirectory('store/backups');
  lab.start(host, {
    command: ['/opt/minio', 'server', '--quiet', '/store'],
    environment: {
      MINIO_ROOT_USER: login.KEY_ID,
      MINIO_ROOT_PASSWORD: login.KEY,
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
      MINIO_CI_CD: 'on',
      HOME: '/home',
    },
    mounts: [
      { source: program, target: '/opt/minio', access: 'ro' },
      { source: lab.makeDirectory('store'), target: '/store', access: 'rw' },
      { source: lab.makeDirectory('store-home'), target: '/home', access: 'rw' },
    ],
  });
  await eventually(async () =>
    expect(await lab.answers(outside, `${host.address}/9000`, '/minio/health/cluster')).toBe(true),
  );
  return `http://${host.address}:9000`;
}

describe.skipIf(!HAS_SITE)(`a release${NO_SITE}`, () => {
  it.for([1, 8])(
    'with %i shards goes from 3 to 5 to 3 replicas and loses a volume, with no error',
    async (shards, { annotate }) => {
      const site = await install(`shards=${shards}`);
      const endLoad = await site.startLoad();
      await site.manual('replicas=5');
      await site.expectVoters(5);
      await site.manual('replicas=3');
      expect(await site.expectVoters(3)).toEqual([1, 2, 3]);
      expect(nodeStarts(site)).toHaveLength(5);

      // The pod that the manual names takes the leader with it.
      await eventually(() => site.admin('member transfer 2'));
      await site.kubelet.kill('envelopedb-1');
      await site.manual('persistentvolumeclaim');
      await eventually(() => expect(nodeStarts(site)).toHaveLength(6));
      expect(await site.expectVoters(3)).toEqual([1, 6, 3]);

      const { counts, longest } = await endLoad();
      await annotate(
        `${Object.values(counts).reduce((sum, count) => sum + count)} writes, the longest ${longest.ms} ms until ${longest.at}`,
      );
      expect(site.kubelet.failures).toEqual([]);
    },
  );

  it('grows from one founder, shrinks by a rollback, and grows again on the old volumes', async () => {
    const site = await install('founders=1,replicas=1');
    const endLoad = await site.startLoad();
    await site.manual('replicas=3');
    await site.expectVoters(3);
    await site.shell('helm rollback envelopedb 1');
    await site.expectVoters(1);
    const expectNeverOpen = site.watchLogins([1, 2].map(memberAddress));
    await site.manual('replicas=3');
    expect((await site.expectVoters(3)).sort()).toEqual([1, 4, 5]);
    await expectNeverOpen();
    await endLoad();
  });

  it('refuses to shrink to nodes without a majority, and changes nothing', async () => {
    const site = await install('founders=1,replicas=4');
    await site.expectVoters(4);
    await site.kubelet.cutOff('envelopedb-1');
    await eventually(async () => expect(await site.admin('member list')).toContain('unreachable'));
    await expect(site.shell(`${UPGRADE} --set replicas=2`)).rejects.toThrow('pre-upgrade hooks failed');
    expect(await site.shell('kubectl get statefulset envelopedb --output jsonpath={.spec.replicas}')).toBe(
      '4',
    );
    expect((await site.admin('member list')).match(/ voter/g)).toHaveLength(4);
  });

  it('is upgraded one pod at a time, holds the revision, and changes no secret', async () => {
    const site = await install('holdRevision=21');
    const secrets = await site.plane.secrets(NAMESPACE);
    const endLoad = await site.startLoad();
    // Every tag runs the same program here, and another tag would also restart the proxy.
    await site.manual('holdRevision=21', '--set settings.slowlog-entries=256');
    await site.expectVoters(3);
    expect(nodeStarts(site).slice(3)).toEqual(['envelopedb-2', 'envelopedb-1', 'envelopedb-0']);
    expect(await site.admin('member list --versions')).toContain('upgrade: held');
    await site.manual('finish-upgrade');
    await eventually(async () =>
      expect(await site.admin('member list --versions')).toContain('upgrade: complete'),
    );
    await endLoad();
    expect(await site.plane.secrets(NAMESPACE)).toEqual(secrets);
    expect(site.kubelet.failures).toEqual([]);
  });

  it('renews its certificates under load', async () => {
    const site = await install('founders=1,replicas=1');
    const endLoad = await site.startLoad();
    const addresses = [memberAddress(0), `${PROXY_HOST}:6379`];
    const before = await Promise.all(addresses.map((address) => site.certificateAt(address)));
    await site.manual('delete secret');
    await site.manual('tls.extraNames');
    await site.settle();
    for (const [index, address] of addresses.entries()) {
      expect(before[index]).not.toContain('db.example');
      await eventually(async () => expect(await site.certificateAt(address)).toContain('db.example'));
    }
    await endLoad();
    expect(site.kubelet.failures).toEqual([]);
  });

  it.for(['true', 'false'])(
    'keeps a new password through a rollback, with --server-side=%s',
    async (mode) => {
      const site = await HelmSite.open();
      await site.kubelet.start();
      const notes = await site.manual(
        'helm install envelopedb',
        `--set founders=1,replicas=1 --server-side=${mode}`,
      );
      await site.fetchLogin(notes);
      await site.settle();
      await site.manual('patch secret');
      await site.shell(UPGRADE);
      await site.settle();
      const secrets = await site.plane.secrets(NAMESPACE);
      await site.manual('helm rollback');
      await site.settle();
      expect(await site.plane.secrets(NAMESPACE)).toEqual(secrets);

      const ping = () =>
        site.lab.shell(
          site.outside,
          `envelopedb cli ${memberAddress(0)} --tls-ca ca.crt --password-file password PING`,
        );
      await expect(ping()).rejects.toThrow('WRONGPASS');
      await site.fetchLogin(notes);
      expect(await ping()).toBe('PONG\n');

      await site.plane.call('PATCH', `/api/v1/namespaces/${NAMESPACE}/secrets/envelopedb-auth`, {
        stringData: { password: `a "new" one's $(POD) >é` },
      });
      await site.fetchLogin(await site.shell(UPGRADE));
      await site.settle();
      expect(await ping()).toBe('PONG\n');
      expect(site.kubelet.failures).toEqual([]);
    },
  );

  it('is founded by the upgrade that repairs its installation, and never by a rollback', async () => {
    const site = await HelmSite.open();
    await site.kubelet.start();
    await site.manual('helm install envelopedb', '--set founders=1,replicas=1,settings.log-level=wrong');
    await eventually(() => expect(site.kubelet.failures).toContain('envelopedb-0 envelopedb'));
    await site.shell(`${UPGRADE} --set settings.log-level=info`);
    await site.expectVoters(1);
    await site.shell(UPGRADE);
    await site.settle();

    await site.shell('kubectl delete --wait=false persistentvolumeclaim/data-envelopedb-0 pod/envelopedb-0');
    await eventually(() => expect(nodeStarts(site)).toHaveLength(3));
    const logged = site.lab.log.length;
    await site.shell('helm rollback envelopedb 2');
    await eventually(() => expect(site.lab.log.slice(logged)).toContain('waiting to set the users'));
    await expect(site.admin('member list')).rejects.toThrow('not a member of a cluster yet');
    expect(site.lab.log).toContain('run envelopedb member found');
  });

  it("is rendered and applied with the user's secrets, and its hook runs first, as with Argo CD", async () => {
    const site = await HelmSite.open();
    await site.kubelet.start();
    const render =
      'helm template envelopedb deploy/helm/envelopedb --set auth.existingSecret=auth,tls.existingSecret=tls';
    await site.shell(`${render} --show-only templates/shrink_hook.yaml | kubectl apply --filename -`);
    await site.settle();
    await site.shell(`sh deploy/certificates.sh tls envelopedb.${NAMESPACE}.svc '*.envelopedb-peers.${NAMESPACE}.svc'
      kubectl create secret generic tls --from-file=tls/ca.crt --from-file=tls.crt=tls/node.crt --from-file=tls.key=tls/node.key
      echo 'with a line end' > password
      kubectl create secret generic auth --from-file=password
      kubectl delete job envelopedb-shrink
      ${render} | kubectl apply --filename -`);
    await eventually(() => site.manual('admin member found'));
    await site.expectVoters(3);
    const ping = `envelopedb cli ${memberAddress(0)} --tls-ca tls/ca.crt --password-file password PING`;
    expect(await site.lab.shell(site.outside, ping)).toBe('PONG\n');
    expect(site.kubelet.failures).toEqual([]);
  });

  it('streams its changes, and switches to a standby, whose standby it becomes', async () => {
    // Both clusters and Kubernetes share this machine, so the switch may outlast the proxy's default of 10 s.
    const site = await install('shards=2,proxy.settings.timeout-ms=1min');
    await site.manual('changes.warehouse.to', '--set changes.warehouse.to=/data/events.jsonl');
    await site.manual('helm install standby');
    await site.settle();
    const endLoad = await site.startLoad();
    await eventually(async () => {
      const lags = (await site.metrics()).match(/^envelopedb_(standby|changes)_lag_seconds\{.*\} \d/gm);
      expect(lags).toHaveLength(4);
    });
    await site.kubelet.pod('envelopedb-changes-warehouse').exec(['test', '-s', '/data/events.jsonl']);
    await expect(site.manual('helm upgrade standby', '--timeout 30s')).rejects.toThrow();
    expect(await site.manual('admin promote')).toContain('no write is lost');
    const report = await endLoad('standby-envelopedb-0');

    // The old primary follows before its upgrade.
    await eventually(async () =>
      expect(await site.admin('cli INFO replication', 'standby-envelopedb-0')).toMatch(
        /name=envelopedb-0.*silent=0/,
      ),
    );
    await site.manual('helm upgrade standby');
    await site.manual('standby.of=standby-envelopedb');
    await site.settle();
    await site.admin('cli SET switched yes', 'standby-envelopedb-0');
    await eventually(async () => expect(await site.admin('cli GET switched')).toBe('yes\n'));
    for (const pod of ['envelopedb-0', 'standby-envelopedb-0']) await site.expectCounts(report, pod);
  });

  it.skipIf(!hasProgram('minio'))(
    'is backed up, a new release starts from before a FLUSHALL, and the first undoes it (needs minio)',
    async () => {
      const site = await install('shards=2');
      const login = { KEY_ID: 'test-access-key', KEY: 'test-secret-key' };
      const store = `--set backupStore.endpoint=${await startStore(site, login)}`;
      await site.shell(`KEY_ID=${login.KEY_ID}; KEY=${login.KEY}; ${documented('Helm', 'generic store')}`);
      await site.manual('generic backup-key');
      await site.manual('backup.to', store);
      /** Waits until the backup has a moment after this call, and returns the time after that. */
      const backUp = async (): Promise<Date> => {
        const askedAtMs = Date.now();
        await eventually(async () => {
          const beforeMs = Date.now();
          const seconds = /^envelopedb_backup_age_seconds (.*)/m.exec(await site.metrics())?.[1];
          expect(beforeMs - 1000 * Number(seconds)).toBeGreaterThan(askedAtMs);
        });
        return new Date();
      };
      await backUp();
      await site.settle();
      expect(await site.kubelet.pod('envelopedb-backup').passes('livenessProbe', site.outside)).toBe(true);
      const report = await (await site.startLoad())();
      // The new release must get in although the backup's users shut it out.
      await site.admin('cli ACL SETUSER envelopedb-node -acl');
      const moment = await backUp();
      await site.admin('cli FLUSHALL');
      await backUp();

      const notes = await site.manual(
        'helm install restored',
        `${store} --set restore.at=${moment.toISOString()}`,
      );
      await site.settle();
      await site.expectCounts(report, 'restored-envelopedb-0');
      await site.fetchLogin(notes);
      const count = `envelopedb cli restored-envelopedb.${NAMESPACE}.svc:9001 --tls-ca ca.crt --password-file password DBSIZE`;
      expect(Number(await site.lab.shell(site.outside, count))).toBe(Object.keys(report.counts).length);

      const { 'envelopedb-auth': passwords } = await site.plane.secrets(NAMESPACE);
      const inBackupPod = (words: string): Promise<string> => {
        const command = (/ -- ([^<]*)/.exec(documented('Helm', words))?.[1] ?? '').replace(
          /\S+Z/,
          moment.toISOString(),
        );
        return site.kubelet
          .pod('envelopedb-backup')
          .exec(['sh', '-c', `echo ${passwords.password} | ${command}`]);
      };
      expect(await inBackupPod('history inspect')).toContain('emptied');
      await inBackupPod('history undo');
      await site.expectCounts(report);
      expect(site.kubelet.failures).toEqual([]);
    },
  );
});
