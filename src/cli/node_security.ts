/** The network of a node with its certificates, which are read again while it runs; and the warning for a node that lies open. */
import { X509Certificate } from 'node:crypto';
import { isLoopback } from '../base/address.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import type { Logger } from '../io/logger.ts';
import { NodeNetwork } from '../io/node/network.ts';
import { type Credentials, NodeTls } from '../io/node/tls.ts';
import type { Node } from '../server/node.ts';
import type { SecurityOptions } from '../server/security.ts';
import { credentialsOf, peerTlsStage, type SecurityFlags } from './security_flags.ts';

const RELOAD_MS = 1000;

/** @throws EnvelopeError `USAGE` */
export function networkOf(flags: SecurityFlags, logger: Logger): NodeNetwork {
  if (!flags['tls-cert']) return new NodeNetwork({ logger });
  const nodeNames = String(flags['tls-peer-name'] ?? '')
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
  const dials = peerTlsStage(flags) !== 'accept';
  const use = <Value>(credentials: Credentials, make: () => Value): Value => {
    try {
      const name = String(new X509Certificate(credentials.cert).toLegacyObject().subject?.CN);
      if (dials && nodeNames.length > 0 && !nodeNames.includes(name))
        throw new Error(
          `its common name is '${name}', and nodes are named ${nodeNames.join(' or ')}: see --tls-peer-name`,
        );
      // Node takes a list of authorities that it cannot read for an empty one.
      if (credentials.ca !== undefined) new X509Certificate(credentials.ca);
      return make();
    } catch (error) {
      throw new EnvelopeError(
        'USAGE',
        `--tls-cert ${flags['tls-cert']} with its key and authorities cannot be used: ${toError(error).message}`,
      );
    }
  };
  let current = credentialsOf(flags);
  const tls = use(current, () => new NodeTls(current, { nodeNames, logger }));
  let problem = '';
  // By content: tools replace files, links and whole directories.
  setInterval(() => {
    try {
      const next = credentialsOf(flags);
      if (JSON.stringify(next) === JSON.stringify(current)) return;
      use(next, () => tls.renew(next));
      [current, problem] = [next, ''];
      logger.log('info', 'tls-reloaded', { valid_until: new X509Certificate(next.cert).validTo });
    } catch (error) {
      const why = toError(error).message;
      if (why !== problem) logger.log('warn', 'tls-not-reloaded', { why });
      problem = why;
    }
  }, RELOAD_MS).unref();
  return new NodeNetwork({ logger, tls, dialTls: dials ? () => tls.dialling : undefined });
}

/** What strangers can do to a node that listens on this host; null: nothing. */
export function exposureOf(
  host: string,
  { needsLogin, replica }: Pick<Node, 'needsLogin' | 'replica'>,
  security: SecurityOptions,
): string | null {
  const { clientsNeed = 'nothing', peersNeed, clusterSecret } = security;
  const knowsPeers =
    peersNeed === 'certificate' || clusterSecret?.stage === 'require' || (needsLogin && replica.isAlone);
  const gaps = [
    ...(needsLogin || clientsNeed === 'certificate' ? [] : ['needs no password']),
    ...(knowsPeers ? [] : ['can pose as a node']),
    ...(clientsNeed === 'nothing' ? ['may talk without TLS'] : []),
  ];
  return isLoopback(host) || gaps.length === 0
    ? null
    : `anybody who reaches this port ${gaps.join(', ')}: see docs/security.md`;
}
