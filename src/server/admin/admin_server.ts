/**
 * The read-only HTTP port: /livez, /readyz, /status and /metrics.
 *
 * The two health probes need neither TLS nor a login. The other paths follow the rules of the client port, and need a user
 * who may run INFO. The port opens before the node recovers, so that a long start does not look like a dead process.
 */
import { createServer as createHttpServer, type IncomingMessage } from 'node:http';
import { createServer, type Socket } from 'node:net';
import type { Rights } from '../../access/rights.ts';
import { DEFAULT_USER } from '../../access/user.ts';
import { type Address, formatAddress } from '../../base/address.ts';
import { EnvelopeError, toError } from '../../base/errors.ts';
import type { TlsIdentity } from '../../io/network.ts';
import type { NodeTls } from '../../io/node/tls.ts';
import { printable } from '../../protocol/arguments.ts';
import type { FrontDoor } from '../front/front_door.ts';
import { checkPassword } from '../handlers/login_commands.ts';
import type { Node } from '../node.ts';
import { clientRefusal } from '../security.ts';
import { type MetricSources, Metrics } from './metrics.ts';

/** Beyond this many connections the oldest is closed, so idle connections cannot block a health probe. */
const CONNECTIONS_MAX = 32;
/** Each connection serves one request, and is closed after this time at the latest. */
const CONNECTION_MS = 15_000;
const PATHS = ['/livez', '/readyz', '/status', '/metrics'];

type Answer = readonly [status: number, body: string, headers?: Readonly<Record<string, string>>];

export class AdminServer {
  /** Null while the node starts. */
  node: Node | null = null;
  readonly #metrics: Metrics;
  readonly #tls: NodeTls | undefined;
  readonly #sockets = new Set<Socket>();
  readonly #identities = new WeakMap<Socket, TlsIdentity | undefined>();
  readonly #http = createHttpServer(async (request, response) => {
    const [status, body, headers] = await this.#answer(request).catch(
      (error): Answer => [500, toError(error).message],
    );
    response.writeHead(status, {
      'content-type': 'text/plain; charset=utf-8',
      'x-content-type-options': 'nosniff',
      connection: 'close',
      ...headers,
    });
    response.end(`${body.trimEnd()}\n`);
  });

  constructor(sources: MetricSources, tls: NodeTls | undefined) {
    this.#metrics = new Metrics(sources, tls);
    this.#tls = tls;
  }

  /** The port does not keep the process alive. @throws EnvelopeError if it cannot be opened. */
  listen(address: Address): Promise<void> {
    return new Promise((resolve, reject) => {
      createServer({ allowHalfOpen: true }, (socket) => this.#accept(socket))
        .on('error', ({ code = 'UNKNOWN' }: NodeJS.ErrnoException) =>
          reject(new EnvelopeError(code, `admin-port: cannot listen on ${formatAddress(address)}: ${code}`)),
        )
        .listen(address.port, address.host, resolve)
        .unref();
    });
  }

  #accept(socket: Socket): void {
    const patience = setTimeout(() => socket.destroy(), CONNECTION_MS);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      clearTimeout(patience);
      this.#sockets.delete(socket);
    });
    const [oldest] = this.#sockets.add(socket);
    if (this.#sockets.size > CONNECTIONS_MAX) this.#sockets.delete(oldest.destroy());
    const serve = (accepted: Socket, identity?: TlsIdentity): void => {
      this.#identities.set(accepted, identity);
      this.#http.emit('connection', accepted);
    };
    if (this.#tls === undefined) serve(socket);
    else this.#tls.accept(socket, serve);
  }

  async #answer(request: IncomingMessage): Promise<Answer> {
    const { node } = this;
    const path = (request.url ?? '').split('?')[0].replace(/\/$/, '');
    if (!PATHS.includes(path)) return [404, `there are: ${PATHS.join(' ')}`];
    if (request.method !== 'GET' && request.method !== 'HEAD')
      return [405, 'use GET', { allow: 'GET, HEAD' }];
    if (path === '/livez') return [200, 'ok'];
    if (node === null) return [503, 'starting'];
    if (path === '/readyz') {
      const { isReady, text } = node.readiness();
      return [isReady ? 200 : 503, text];
    }
    const refusal = await refusalOf(request, this.#identities.get(request.socket), node.internals.door);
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
