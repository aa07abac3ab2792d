/** Prometheus' redis_exporter, under Debian's name or its own, reads a node. */
import { spawn, spawnSync } from 'node:child_process';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

const EXPORTER = ['prometheus-redis-exporter', 'redis_exporter'].find(
  (name) => spawnSync(name, ['-version']).status === 0,
);

it.skipIf(EXPORTER === undefined)(
  `redis_exporter sees a master${EXPORTER ? '' : ' (left out: needs redis_exporter)'}`,
  async () => {
    const cluster = await ProcessCluster.start();
    onTestFinished(() => cluster.stop());
    await cluster.leader();
    const [port] = await freePorts(1);
    const exporter = spawn(`${EXPORTER}`, ['-redis.addr=', `-web.listen-address=127.0.0.1:${port}`], {
      stdio: 'ignore',
    });
    onTestFinished(() => void exporter.kill());
    for (const node of cluster.ports) {
      const url = `http://127.0.0.1:${port}/scrape?target=127.0.0.1:${node}`;
      const metrics = await (await vi.waitFor(() => fetch(url), 60_000)).text();
      expect(metrics).toMatch(/^redis_instance_info\{.*\brole="master"/m);
      expect(metrics).toContain('\nredis_up 1\n');
      expect(metrics).toContain('\nredis_exporter_last_scrape_error{err=""} 0\n');
    }
  },
);
