/**
 * A node's HTTP port: /livez, /readyz, /status, /metrics, and the console at /.
 *
 * The two health probes need neither TLS nor a login. The other paths follow the rules of the client port, and need a user
 * who may run INFO. The port opens before the node recovers, so that a long start does not look like a dead process.
 */
import { type Address, isLoopback } from '../../base/address.ts';
import type { NodeTls } from '../../io/node/tls.ts';
import type { Node } from '../node/node.ts';
import { callerOf, mayRun, requestRefusal } from './caller.ts';
import type { NodeQuestions } from './console/node_questions.ts';
import { isKnownHost, UNKNOWN_HOST } from './console/other_sites.ts';
import { type ConsoleOptions, WebConsole } from './console/web_console.ts';
import {
  type Answer,
  type HttpCall,
  HttpPort,
  metricsAnswer,
  type Routes,
  statusAnswer,
} from './http_port.ts';
import { type MetricSources, Metrics } from './metrics.ts';

export class AdminServer {
  /** Null while the node starts. */
  #node: Node | null = null;
  #whyWaiting = 'starting';
  readonly #console: WebConsole | null;
  readonly #consoleOptions: ConsoleOptions | null;
  /** Null if /status and /metrics answer to any host name. */
  #names: readonly string[] | null = null;
  readonly #port: HttpPort;

  /** @param consoleOptions Null: the port has no console. */
  constructor(sources: MetricSources, tls: NodeTls | undefined, consoleOptions: ConsoleOptions | null) {
    this.#console = consoleOptions && new WebConsole(consoleOptions);
    this.#consoleOptions = consoleOptions;
    const metrics = new Metrics(sources, tls);
    const routes: Routes = {
      '/readyz': { answer: () => this.#readiness() },
      '/status': { answer: (call) => this.#ifAllowed(call, (node) => statusAnswer(node.status())) },
      '/metrics': {
        answer: (call) => this.#ifAllowed(call, async (node) => metricsAnswer(await metrics.render(node))),
      },
      ...this.#console?.routes,
    };
    this.#port = new HttpPort(routes, tls);
  }

  /** Call it once the node has started. */
  serve(node: Node, questions: NodeQuestions): void {
    this.#node = node;
    this.#console?.serve(node, questions);
  }

  /** There is no node until the next `serve`, and /readyz gives this reason. */
  wait(why: string): void {
    this.#node = null;
    this.#whyWaiting = why;
  }

  /** See `HttpPort.listen`. */
  listen(address: Address): Promise<void> {
    // `envelopedb cluster` opens such a port unasked, so a site that rebinds its name must not read it.
    if (this.#consoleOptions?.showsData && isLoopback(address.host)) this.#names = this.#consoleOptions.names;
    return this.#port.listen(address);
  }

  #readiness(): Answer {
    if (this.#node === null) return [503, this.#whyWaiting];
    const { isReady, text } = this.#node.readiness();
    return [isReady ? 200 : 503, text];
  }

  async #ifAllowed(call: HttpCall, answer: (node: Node) => Answer | Promise<Answer>): Promise<Answer> {
    const node = this.#node;
    if (node === null) return [503, 'starting'];
    if (this.#names !== null && !isKnownHost(call.request.headers, this.#names)) return UNKNOWN_HOST;
    const refusal = await refusalOf(call, node);
    if (refusal !== null) return refusal;
    return node.isStopped ? [503, 'stopping'] : await answer(node);
  }
}

async function refusalOf({ request, tls }: HttpCall, node: Node): Promise<Answer | null> {
  const why = requestRefusal(request, tls, node.internals);
  if (why !== null) return [403, why];
  const closed = node.whyClosed();
  if (closed !== null) return [503, closed];
  const caller = await callerOf(request, tls, node.internals);
  if (caller === null)
    return [
      401,
      'a user and its password are required',
      { 'www-authenticate': 'Basic realm="envelopedb", charset="UTF-8"' },
    ];
  return mayRun(caller, 'info', node.internals.commands) ? null : [403, 'this user may not ask INFO'];
}
