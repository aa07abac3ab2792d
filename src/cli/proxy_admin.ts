/** The proxy's admin port. It shows counts and no data, so it needs no login. */
import { AggregatorRegistry } from 'prom-client';
import type { RedisProxy } from '../proxy/proxy.ts';
import { type Answer, HttpPort, metricsAnswer, statusAnswer } from '../server/admin/http_port.ts';
import { requests } from '../server/admin/metrics.ts';
import { ProcessMetrics } from '../server/admin/process_metrics.ts';
import { by, Families } from '../server/features/families.ts';
import { version } from './version.ts';

export function proxyAdminPort(proxy: RedisProxy): HttpPort {
  const process = new ProcessMetrics();
  const readiness = async (): Promise<Answer> => {
    const problem = await new Promise<string | null>((resolve) => proxy.probe(resolve));
    return problem === null ? [200, 'ready'] : [503, problem];
  };
  const metrics = () => AggregatorRegistry.aggregate([familiesOf(proxy).all, process.collect()]).metrics();
  return new HttpPort({
    '/readyz': { answer: readiness },
    '/status': { answer: () => statusAnswer(statusOf(proxy)) },
    '/metrics': { answer: async () => metricsAnswer(await metrics()) },
  });
}

function statusOf({ connections, logins, memory, counts }: RedisProxy): Record<string, string | number> {
  return {
    version: version(),
    connections,
    logins: logins.size,
    client_memory_bytes: memory.bytes,
    rejected_connections: counts.rejected,
    closed_subscribers: counts.closedSubscribers,
  };
}

function familiesOf({ statistics, connections, logins, memory, counts }: RedisProxy): Families {
  const out = new Families('envelopedb_proxy_');
  out.gauge('build_info', 'Always 1', [[{ version: version() }, 1]]);
  requests(out, statistics);
  out.counter(
    'client_bytes_total',
    'Traffic with clients',
    by('direction', { received: counts.bytesIn, sent: counts.bytesOut }),
  );
  out.gauge('connections', 'Open connections of clients', connections);
  out.counter('rejected_connections_total', 'Connections over the limit', counts.rejected);
  out.gauge('logins', 'Users and passwords for which the proxy is connected to the nodes', logins.size);
  out.gauge('client_memory_bytes', 'Commands and unread replies', memory.bytes);
  out.counter('evicted_clients_total', 'Connections closed for their memory', memory.evicted);
  out.counter(
    'closed_subscribers_total',
    'Subscribers that were closed because they would have missed a message',
    counts.closedSubscribers,
  );
  return out;
}
