/** The `fetch` of a lab's own functions. Like `ask`, it throws an error that faults explain unless a whole answer comes in time. */
import { NoAnswer } from './errors.ts';

import type { ClientContext } from './lab.ts';
import type { EventLoop } from './runtime/event_loop.ts';
import { fetchOf } from './runtime/fetch.ts';
import { httpOf } from './runtime/http.ts';
import { Net } from './runtime/net.ts';

const TIMEOUT_MS = 5000;

export function labFetch(loop: EventLoop): ClientContext['fetch'] {
  const { environment, names } = loop;
  const http = httpOf(loop, new Net(loop, []));
  // A kept connection may have died in the storm, and would fail a check.
  Object.assign(http.globalAgent, { keepAlive: false });
  const fetch = fetchOf(loop, http);
  return async (url, { timeoutMs = TIMEOUT_MS, ...init } = {}) => {
    if ('signal' in init) throw new TypeError("a lab's fetch takes timeoutMs instead of a signal");
    const { hostname } = new URL(url);
    if (names.addressesOf(hostname).length === 0 || hostname === 'localhost')
      throw new TypeError(`fetch takes the name of a process as its host, not '${hostname}'`);
    // Made here, so that its stack shows the caller.
    const noAnswer = new NoAnswer(`no answer from ${url}`);
    const controller = new AbortController();
    const timer = environment.clock.after(timeoutMs, () => controller.abort(noAnswer));
    try {
      const response = await fetch(url, { ...init, signal: controller.signal });
      return new Response(response.body && (await response.arrayBuffer()), response);
    } catch (error) {
      const { cause } = error as Error;
      throw cause instanceof Error && 'code' in cause
        ? Object.assign(noAnswer, { message: `${noAnswer.message}: ${cause.message}` })
        : error;
    } finally {
      timer.cancel();
    }
  };
}
