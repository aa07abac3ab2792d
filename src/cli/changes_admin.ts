/** The admin port of `envelopedb changes`: the probes of a backup, and the stream's metrics. */
import type { HttpPort } from '../server/admin/http_port.ts';
import { Families } from '../server/features/families.ts';
import { backupAdminPort } from './backup_admin.ts';
import type { ChangesReport } from './changes_report.ts';

/** @param refusals How many commands the target has refused. */
export function changesAdminPort(report: ChangesReport, refusals: () => number): HttpPort {
  return backupAdminPort(report, () => {
    const out = new Families('envelopedb_changes_');
    const stream = report.stream();
    const lagMs = stream?.follower.status().lagMs ?? Infinity;
    out.gauge(
      'lag_seconds',
      'The age of the last moment that has been written; infinite before the first',
      lagMs / 1000,
    );
    out.counter('events_total', 'Events written since the start', stream?.events ?? 0);
    out.counter('refusals_total', 'Commands that Redis has refused since the start', refusals());
    return out.all;
  });
}
