/** The admin port of `backup --follow`, for a supervisor's probes. It shows no data, so it needs no login. */
import { AggregatorRegistry } from 'prom-client';
import type { Vitals } from '../backup/archiver/vitals.ts';
import { type Answer, HttpPort } from '../server/admin/http_port.ts';
import { Metrics } from '../server/admin/metrics.ts';
import { ProcessMetrics } from '../server/admin/process_metrics.ts';
import { version } from './version.ts';

export function backupAdminPort(vitals: Vitals): HttpPort {
  const process = new ProcessMetrics();
  const answer = async (path: string): Promise<Answer> => {
    const { whyNotReady, whyStuck } = vitals;
    if (path === '/livez') return whyStuck === null ? [200, 'ok'] : [503, whyStuck];
    if (path === '/readyz') return whyNotReady === null ? [200, 'ready'] : [503, whyNotReady];
    if (path === '/status') {
      const status = { version: version(), ready: whyNotReady ?? 'yes' };
      return [200, JSON.stringify(status, null, 2), { 'content-type': 'application/json' }];
    }
    const text = await AggregatorRegistry.aggregate([process.collect()]).metrics();
    return [200, text, { 'content-type': Metrics.contentType }];
  };
  // The port's own /livez says only that the process answers.
  return new HttpPort(answer, undefined, { has: (path) => path === '/livez', answer });
}
