/** An HTTP port for probes, metrics and the console. It has /livez, and the routes that its owner gives it. */
import { createServer as createHttpServer, type IncomingMessage } from 'node:http';
import { createServer, type Socket } from 'node:net';
import { prometheusContentType } from 'prom-client';
import { addRoute, createRouter, findRoute } from 'rou3';
import { type Address, formatAddress } from '../../base/address.ts';
import { EnvelopeError, toError } from '../../base/errors.ts';
import type { TlsIdentity } from '../../io/network.ts';
import { hostToBind } from '../../io/node/listener.ts';
import type { NodeTls } from '../../io/node/tls.ts';

/** Beyond this many connections the oldest is closed, so idle connections cannot block a health probe. */
const CONNECTIONS_MAX = 32;
/** Each connection serves one request, and is closed after this time at the latest. */
const CONNECTION_MS = 15_000;

export type Answer = readonly [status: number, body: string, headers?: Readonly<Record<string, string>>];

export interface HttpCall {
  readonly request: IncomingMessage;
  readonly tls: TlsIdentity | undefined;
  /** The parts of the path that the route names, such as `:name`. */
  readonly params: Readonly<Record<string, string>>;
}

export interface Route {
  /** Default: GET and HEAD. */
  readonly methods?: readonly string[];
  readonly answer: (call: HttpCall) => Answer | Promise<Answer>;
}

/** By path, in the patterns of `rou3`. */
export type Routes = Readonly<Record<string, Route>>;

const LIVE: Routes = { '/livez': { answer: () => [200, 'ok'] } };

export function statusAnswer(status: object): Answer {
  return [200, JSON.stringify(status, null, 2), { 'content-type': 'application/json' }];
}

export function metricsAnswer(text: string): Answer {
  return [200, text, { 'content-type': prometheusContentType }];
}

export class HttpPort {
  readonly #router = createRouter<Route>();
  readonly #tls: NodeTls | undefined;
  readonly #sockets = new Set<Socket>();
  readonly #identities = new WeakMap<Socket, TlsIdentity | undefined>();
  readonly #served = new WeakSet<Socket>();
  readonly #http = createHttpServer(async (request, response) => {
    // Pipelined requests would all be executed at once, though only the first is answered.
    if (this.#served.has(request.socket)) return;
    this.#served.add(request.socket);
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

  constructor(routes: Routes, tls?: NodeTls) {
    for (const [path, route] of Object.entries({ ...LIVE, ...routes }))
      addRoute(this.#router, '', path, route);
    this.#tls = tls;
  }

  /** The port does not keep the process alive. @throws EnvelopeError if it cannot be opened. */
  listen(address: Address): Promise<void> {
    return new Promise((resolve, reject) => {
      createServer({ allowHalfOpen: true }, (socket) => this.#accept(socket))
        .on('error', ({ code = 'UNKNOWN' }: NodeJS.ErrnoException) =>
          reject(new EnvelopeError(code, `admin-port: cannot listen on ${formatAddress(address)}: ${code}`)),
        )
        .listen(address.port, hostToBind(address.host), resolve)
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
    const found = findRoute(this.#router, '', (request.url ?? '').split('?')[0]);
    if (found === undefined) return [404, 'there are: /livez /readyz /status /metrics'];
    const { methods = ['GET', 'HEAD'], answer } = found.data;
    if (!methods.includes(request.method ?? ''))
      return [405, `use ${methods[0]}`, { allow: methods.join(', ') }];
    return await answer({ request, tls: this.#identities.get(request.socket), params: found.params ?? {} });
  }
}
