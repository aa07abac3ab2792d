/**
 * The read-only HTTP port: /livez, /readyz, /status and /metrics.
 *
 * The two health probes need neither TLS nor a login. The other paths follow the rules of the client port, and need a user
 * who may run INFO. The port opens before the node recovers, so that a long start does not look like a dead process.
 */
import type { IncomingMessage } from 'node:http';
import type { Rights } from '../../access/rights.ts';
import { DEFAULT_USER } from '../../access/user.ts';
import { type Address, formatAddress } from '../../base/address.ts';
import type { TlsIdentity } from '../../io/network.ts';
import type { NodeTls } from '../../io/node/tls.ts';
import { printable } from '../../protocol/arguments.ts';
import type { FrontDoor } from '../front/front_door.ts';
import { checkPassword } from '../handlers/login_commands.ts';
import type { Node } from '../node.ts';
import { clientRefusal } from '../security.ts';
import { type Answer, HttpPort } from './http_port.ts';
import { type MetricSources, Metrics } from './metrics.ts';

export class AdminServer {
  /** Null while the node starts. */
  node: Node | null = null;
  readonly #metrics: Metrics;
  readonly #port: HttpPort;

  constructor(sources: MetricSources, tls: NodeTls | undefined) {
    this.#metrics = new Metrics(sources, tls);
    this.#port = new HttpPort((path, request, identity) => this.#answer(path, request, identity), tls);
  }

  /** See `HttpPort.listen`. */
  listen(address: Address): Promise<void> {
    return this.#port.listen(address);
  }

  async #answer(path: string, request: IncomingMessage, identity: TlsIdentity | undefined): Promise<Answer> {
    const { node } = this;
    if (node === null) return [503, 'starting'];
    if (path === '/readyz') {
      const { isReady, text } = node.readiness();
      return [isReady ? 200 : 503, text];
    }
    const refusal = await refusalOf(request, identity, node.internals.door);
    if (refusal !== null) return refusal;
    if (node.isStopped) return [503, 'stopping'];
    if (path === '/metrics')
      return [200, await this.#metrics.render(node), { 'content-type': Metrics.contentType }];
    return [200, JSON.stringify(node.status(), null, 2), { 'content-type': 'application/json' }];
  }
}

async function refusalOf(
  request: IncomingMessage,
  tls: TlsIdentity | undefined,
  door: FrontDoor,
): Promise<Answer | null> {
  const why = clientRefusal({ tls }, door.node.options.security ?? {});
  if (why !== null) return [403, why];
  const rights = await rightsOf(request, tls?.name ?? null, door);
  if (rights === null)
    return [
      401,
      'a user and its password are required',
      { 'www-authenticate': 'Basic realm="envelopedb", charset="UTF-8"' },
    ];
  const info = door.commands.all.filter(({ name }) => name === 'info');
  return rights.check({ verb: 'node', name: 'info', args: [] }, info) === null
    ? null
    : [403, 'this user may not ask INFO'];
}

/** Finds the rights as for a client: from the login, else the certificate, else `default` if that user needs no password. */
async function rightsOf(
  { headers, socket }: IncomingMessage,
  certified: string | null,
  door: FrontDoor,
): Promise<Rights | null> {
  const { users } = door;
  const basic = Buffer.from(/^basic +(\S+)$/i.exec(headers.authorization ?? '')?.[1] ?? '', 'base64');
  const colon = basic.indexOf(':');
  if (colon < 0) {
    if (certified !== null && users.table.has(certified)) return users.rightsOf(certified);
    return users.isOpen ? users.rightsOf(DEFAULT_USER) : null;
  }
  const name = basic.toString('utf8', 0, colon) || DEFAULT_USER;
  const remote = formatAddress({ host: socket.remoteAddress ?? 'unknown', port: socket.remotePort ?? 0 });
  const claim = { name, password: basic.subarray(colon + 1), remote, isAbandoned: () => socket.destroyed };
  if ((await new Promise((resolve) => checkPassword(door, claim, resolve))) !== null)
    return users.rightsOf(name);
  door.logDenied(remote, 'HTTP', printable(basic.subarray(0, colon)));
  return null;
}
