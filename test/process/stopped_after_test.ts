import { onTestFinished } from 'vitest';
import type { ProcessCluster } from './cluster.ts';

/** Stops the cluster when the test ends. The benchmarks use `ProcessCluster` too, so it cannot import vitest itself. */
export function stoppedAfterTest(cluster: ProcessCluster): ProcessCluster {
  onTestFinished(() => cluster.stop());
  return cluster;
}
