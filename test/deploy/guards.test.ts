/** What the admission policies refuse, with Kubernetes' own controllers. No pod runs: the test reports their readiness. */
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CHART, ControlPlane, HAS_KUBERNETES, NO_KUBERNETES } from './control_plane.ts';
import { until } from './files.ts';
import { ROOT } from './lab.ts';

describe.skipIf(!HAS_KUBERNETES)(`the StatefulSet${NO_KUBERNETES}`, () => {
  const plane = new ControlPlane();
  const shell = (line: string) => plane.run('sh', ['-ec', line]);
  const helm = (namespace: string, action: string) => shell(`helm --namespace ${namespace} ${action}`);

  /** Waits until the policies are in force, which the API server does not report. */
  const untilGuarded = (namespace: string) =>
    until(() =>
      expect(
        shell(`kubectl -n ${namespace} scale statefulset envelopedb --replicas 2 --dry-run=server`),
      ).rejects.toThrow("the chart's value replicas"),
    );

  async function expectUpdateToWait(namespace: string): Promise<void> {
    const base = `/api/v1/namespaces/${namespace}`;
    const uidOf = async (ordinal: number) =>
      (await plane.call<{ metadata: { uid: string } }>('GET', `${base}/pods/envelopedb-${ordinal}`)).metadata
        .uid;
    const report = (ordinal: number, status: 'True' | 'False') =>
      plane.call('PATCH', `${base}/pods/envelopedb-${ordinal}/status`, {
        status: {
          phase: 'Running',
          conditions: [{ type: 'Ready', status, lastTransitionTime: '2020-01-01T00:00:00Z' }],
        },
      });
    const refusals = async (ordinal: number) =>
      JSON.stringify(await plane.list(`${base}/events?fieldSelector=reason=FailedDelete`)).match(
        new RegExp(`envelopedb-${ordinal}[^{]*another node of EnvelopeDB is down`),
      );
    const untilHealthy = (currentHealthy: number) =>
      until(async () =>
        expect(
          await plane.list(`/apis/policy/v1/namespaces/${namespace}/poddisruptionbudgets`),
        ).toMatchObject([{ status: { currentHealthy, expectedPods: 3 } }]),
      );
    const before = await until(() => Promise.all([0, 1, 2].map(uidOf)));
    // The controller backs off after refusals. With real pods it looks again after `minReadySeconds`, which these have long passed.
    const untilReplaced = (ordinal: number) =>
      until(async () => {
        await plane.call('PATCH', `/apis/apps/v1/namespaces/${namespace}/statefulsets/envelopedb`, {
          metadata: { annotations: { looked: `${performance.now()}` } },
        });
        expect(await uidOf(ordinal)).not.toBe(before[ordinal]);
      });

    await Promise.all([report(1, 'True'), report(2, 'True')]);
    await untilHealthy(2);
    await shell(`kubectl -n ${namespace} rollout restart statefulset envelopedb`);
    await until(async () => expect(await refusals(2)).not.toBeNull());
    expect(await uidOf(2)).toBe(before[2]);
    await report(0, 'True');
    await untilReplaced(2);

    // A pod goes down in the middle of the update, and only the new version repairs it.
    await report(0, 'False');
    await untilHealthy(1);
    await report(2, 'True');
    await until(async () => expect(await refusals(1)).not.toBeNull());
    expect(await uidOf(1)).toBe(before[1]);
    await shell(`kubectl -n ${namespace} delete pod envelopedb-0`);
    await untilReplaced(0);
    await report(0, 'True');
    await untilReplaced(1);
    await report(1, 'True');
    await shell(`kubectl -n ${namespace} rollout status statefulset envelopedb --timeout 1m`);
  }

  beforeAll(async () => {
    await plane.start();
    plane.startControllers();
    for (const name of ['chart', 'plain']) await plane.addNamespace(name);
    // The second installation must be guarded as well as the first.
    await helm('chart', `install envelopedb ${CHART}`);
    await untilGuarded('chart');
    await helm('chart', 'uninstall envelopedb');
    await until(async () => expect(await plane.list('/api/v1/namespaces/chart/pods')).toEqual([]));
    await shell(`kubectl -n plain apply --filename ${join(ROOT, 'deploy/kubernetes.yaml')}`);
    await helm('chart', `install envelopedb ${CHART}`);
    await untilGuarded('chart');
  });
  afterAll(() => plane.close());

  it('of the chart updates no pod while another is down', () => expectUpdateToWait('chart'));

  it('of kubernetes.yaml updates no pod while another is down', () => expectUpdateToWait('plain'));

  it.each([
    ['scale statefulset envelopedb --replicas 0', "the chart's value replicas"],
    [`patch statefulset envelopedb --patch '{"spec":{"replicas":2}}'`, "the chart's value replicas"],
    ['annotate statefulset envelopedb --overwrite envelopedb/founders=1', 'founders cannot change'],
  ])('of the chart refuses kubectl %s', async (words, cause) => {
    await expect(shell(`kubectl -n chart ${words}`)).rejects.toThrow(cause);
  });
});
