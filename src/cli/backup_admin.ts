/** The admin port of `backup --follow`, for a supervisor's probes. It shows no data, so it needs no login. */
import { AggregatorRegistry } from 'prom-client';
import type { Vitals } from '../backup/archiver/vitals.ts';
import { HttpPort, metricsAnswer, statusAnswer } from '../server/admin/http_port.ts';
import { ProcessMetrics } from '../server/admin/process_metrics.ts';
import { version } from './version.ts';

/** @param collect Gives further metric families. */
export function backupAdminPort(
  vitals: Pick<Vitals, 'whyStuck' | 'whyNotReady'>,
  collect: () => object[] = () => [],
): HttpPort {
  const process = new ProcessMetrics();
  const metrics = () => AggregatorRegistry.aggregate([process.collect(), collect()]).metrics();
  return new HttpPort({
    // The port's own /livez says only that the process answers.
    '/livez': { answer: () => (vitals.whyStuck === null ? [200, 'ok'] : [503, vitals.whyStuck]) },
    '/readyz': { answer: () => (vitals.whyNotReady === null ? [200, 'ready'] : [503, vitals.whyNotReady]) },
    '/status': { answer: () => statusAnswer({ version: version(), ready: vitals.whyNotReady ?? 'yes' }) },
    '/metrics': { answer: async () => metricsAnswer(await metrics()) },
  });
}
