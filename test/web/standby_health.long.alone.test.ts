/** Chromium, `member list` and the metrics show a real standby as what it is, and then its retired primary. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { CHROMIUM, launchChromium } from '../chromium.ts';
import { ConsoleCluster } from './console_cluster.ts';

/** Only catches hangs. */
const PATIENCE_MS = 120_000;

it.skipIf(CHROMIUM === undefined)(
  'Health shows all nodes of a standby, and warns of a dead one and of a retired primary',
  async () => {
    const primary = await ConsoleCluster.start(1, (_at, port) => ['--admin-port', port]);
    onTestFinished(() => primary.nodes.stop());
    await vi.waitFor(() => primary.run([['MSET', 'a', 'x'.repeat(50_000), 'b', '1']]), PATIENCE_MS);
    const source = `127.0.0.1:${primary.nodes.ports[0]}`;
    const standby = await ConsoleCluster.start(3, (_at, port) => [
      '--admin-port',
      port,
      '--standby-of',
      source,
    ]);
    const { nodes } = standby;
    onTestFinished(() => nodes.stop());
    const [, second, third] = nodes.ports.map((port) => `127.0.0.1:${port}`);
    const browser = await launchChromium();
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    page.setDefaultTimeout(PATIENCE_MS);
    const region = (name: string) => page.getByRole('region', { name, exact: true });

    await vi.waitFor(() => standby.run([['GET', 'a']], 1), PATIENCE_MS);
    await page.goto(`http://127.0.0.1:${standby.adminPorts[1]}/`);
    await page.getByText('at node 2 of a read-only standby').waitFor();
    for (const id of [1, 2, 3]) await region(`node ${id}`).getByText('following').waitFor();
    await region('Problems').getByText('All is well').waitFor();
    expect(await region('Problems').textContent()).toContain(`standby of ${source}. 3 of 3 nodes answer`);
    expect(await region('node 2').textContent()).toMatch(/keys2memory/);

    await nodes.end(nodes.ports[2], 'SIGKILL');
    await region('Problems').getByText(`Node 3 at ${third} is unreachable`).waitFor();
    expect(await nodes.run('member', 'list', '--node', second)).toMatch(
      /^1 \S+ standby following \S+\n2 \S+ standby following \S+\n3 \S+ standby unreachable -$/m,
    );
    expect(await nodes.run('member', 'can-stop', '--node', second)).toContain('may be stopped');
    const { text } = await standby.request('/metrics', {}, '', 1);
    for (const line of ['is_standby 1', 'is_leader 0', 'members{role="standby"} 3', 'peer_up{peer="3"} 0'])
      expect(text).toContain(`\nenvelopedb_${line}\n`);

    await nodes.run('promote', '--node', second, '--without', third);
    await page.goto(`http://127.0.0.1:${primary.adminPorts[0]}/`);
    await region('Problems').getByText('This cluster has retired in favour of').waitFor();
  },
  5 * PATIENCE_MS,
);
