/**
 * `node:http`: Node's own client, server and parser, on simulated sockets. This file replaces their uses of real time: the `Date`
 * header, and the list of a server's connections, which Node sorts by real time and checks on a real timer.
 */
import http from 'node:http';
import type { EventLoop } from './event_loop.ts';
import type { Net } from './net.ts';
import { type Callback, extend, overlay, refusals } from './overlay.ts';
import type { SimSocket } from './socket.ts';

/** What Node's HTTP code adds to a socket. */
type HttpSocket = SimSocket & { readonly parser?: { close(): void } | null };

type Headers = Readonly<Record<string, unknown>> | readonly unknown[] | null;

export interface Http {
  globalAgent: http.Agent;
  request(...args: unknown[]): http.ClientRequest;
}

export function httpOf(loop: EventLoop, net: Net): Http {
  const watch = parserKeeper(loop);
  const Agent = extend(http.Agent, (agent, args) => Reflect.apply(http.Agent, agent, args), {
    createConnection: net.connect,
  });
  const ClientRequest = extend(http.ClientRequest, (request, args) => {
    const url = typeof args[0] === 'string' || args[0] instanceof URL ? [args.shift()] : [];
    const options = typeof args[0] === 'function' ? {} : (args.shift() as object);
    Reflect.apply(http.ClientRequest, request, [
      ...url,
      { ...options, _defaultAgent: own.globalAgent },
      ...args,
    ]);
    request.once('socket', (socket: unknown) => watch(socket as HttpSocket));
  });
  const Server = serverOf(loop, net, watch);
  const own: Http = overlay(http, {
    ...refusals(loop, 'http.', ['WebSocket', 'setGlobalProxyFromEnv']),
    Agent,
    ClientRequest,
    Server,
    globalAgent: new Agent({ keepAlive: true, scheduling: 'lifo', timeout: 5000 }),
    createServer: (...args: unknown[]) => new Server(...args),
    request: (...args: unknown[]) => new ClientRequest(...args),
    get: (...args: unknown[]) => new ClientRequest(...args).end(),
  });
  return own;
}

/** A parser is native, and keeps its socket in memory until it is freed. A dead process's sockets never close, which would do that. */
function parserKeeper(loop: EventLoop): (socket: HttpSocket) => void {
  const sockets = new Set<HttpSocket>();
  loop.cleanups.add(() => {
    // The process may exit inside a parser's callback, which must return first.
    for (const socket of sockets) process.nextTick(() => socket.parser?.close());
  });
  return (socket) => {
    if (!sockets.has(socket)) sockets.add(socket.once('close', () => sockets.delete(socket)));
  };
}

function serverOf(loop: EventLoop, net: Net, watch: (socket: HttpSocket) => void) {
  /** The latest response on each socket. */
  const responses = new WeakMap<object, http.ServerResponse>();
  const httpSockets = (server: http.Server): HttpSocket[] =>
    net.socketsOf(server).filter((socket: HttpSocket) => socket.parser);
  const construct = (server: http.Server, args: unknown[]): void => {
    const options = (typeof args[0] === 'function' ? {} : args.shift()) as http.ServerOptions | undefined;
    class ServerResponse extends (options?.ServerResponse ?? http.ServerResponse) {
      constructor(...parts: [http.IncomingMessage]) {
        super(...parts);
        responses.set(parts[0].socket, this);
        sendOwnDate(loop, this);
      }
    }
    Reflect.apply(http.Server, server, [{ ...options, ServerResponse }, ...args]);
    server.removeAllListeners('listening').on('connection', (socket: unknown) => watch(socket as HttpSocket));
  };
  const methods: object & ThisType<http.Server> = {
    close(done?: Callback) {
      this.closeIdleConnections();
      return net.close(this, done);
    },
    closeAllConnections() {
      for (const socket of httpSockets(this)) socket.destroy();
    },
    closeIdleConnections() {
      for (const socket of httpSockets(this)) {
        const response = responses.get(socket);
        if (response?.writableEnded && response.req.complete) socket.destroy();
      }
    },
  };
  return extend<http.Server>(http.Server, construct, Object.assign(net.serverMethods(), methods));
}

/** Changes the instance, because Express replaces its prototype. */
function sendOwnDate(loop: EventLoop, response: http.ServerResponse): void {
  const store: Callback = Reflect.get(response, '_storeHeader');
  const storeWithDate = (statusLine: string, headers: Headers): void => {
    const { sendDate } = response;
    const names = Array.isArray(headers) ? headers.flat() : Object.keys(headers ?? {});
    const lacksDate = sendDate && !names.some((name) => String(name).toLowerCase() === 'date');
    response.sendDate = false;
    store.call(
      response,
      lacksDate ? `${statusLine}Date: ${new Date(loop.read('wallMs')).toUTCString()}\r\n` : statusLine,
      headers,
    );
    response.sendDate = sendDate;
  };
  Object.assign(response, { _storeHeader: storeWithDate });
}
