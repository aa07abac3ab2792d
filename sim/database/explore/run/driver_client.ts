/** The TypeScript driver's engine as a client of a short scenario. It sends the requests of a step side by side. */

import type { Kind } from '../../../../src/client/driver/engine/requests.ts';
import { SubscriptionStream } from '../../../../src/client/driver/engine/subscription_stream.ts';
import { bytesOf, type Reply, textOf } from '../../model/reply.ts';
import { commandsIn, hasTrait, isWords, type Request, waitMsOf } from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import { parse } from '../../model/table.ts';
import { genericCallOf, replyOfError, sendThrough } from '../../world/audit/driver_caller.ts';
import { COLLECTION_VERBS } from '../../world/audit/driver_collections.ts';
import { editingCallOf, type TypedCall, typedCallOf } from '../../world/audit/typed_calls.ts';
import { hangUp } from '../../world/drivers/outages.ts';
import { SimDriver, TIMEOUT_MS_MAX } from '../../world/drivers/sim_driver.ts';
import type { Call } from '../../world/oracle/call.ts';
import { blocks } from '../../world/oracle/call.ts';
import { Subscription } from '../checks/deliveries.ts';
import type { CLIENT_ACTS } from '../short_scenario.ts';
import type { Harness } from './harness.ts';
import type { Sendable } from './sendable.ts';
import { CLIENT_LINK } from './state.ts';

const CONNECT_MS = 2000;
/** A driver's call has a deadline, so it cannot wait for ever. */
const WAIT_MS_MAX = 3000;

export class DriverClient {
  readonly #harness: Harness;
  readonly #driver: SimDriver;
  readonly #streams: { readonly stream: SubscriptionStream; subscriptions: Subscription[] }[] = [];
  #isConnected = false;

  constructor(harness: Harness, name: string) {
    this.#harness = harness;
    this.#driver = new SimDriver(harness.state.world, name, () => {
      this.#isConnected = true;
    });
    // Only the steps inject faults.
    this.#driver.isCalm = true;
    harness.state.hasShortSessions ||= this.#driver.hasShortSession;
  }

  /** The result gives the oldest call that has no answer yet. */
  send(requests: readonly Sendable[]): () => Call | undefined {
    const { state, driverCalls, obstacles } = this.#harness;
    if (!this.#connect()) return () => undefined;
    const calls = requests.flatMap(({ request }) => {
      const sent = callOf(request);
      if (sent === null) return [];
      const call = sendThrough(this.#driver, state, request, sent, (reply) => {
        driverCalls.delete(call);
        // A pop that a fault has left in doubt may outwait its session, and nobody knows its outcome then.
        const mayBeForgotten = state.isDisturbed && blocks(call) && this.#driver.hasShortSession;
        if (
          reply === undefined &&
          !call.hasFailed &&
          !mayBeForgotten &&
          !obstacles.explain(call.startUs, undefined)
        )
          state.world.fail('service', `no fault explains that ${call} has no answer`);
      });
      driverCalls.add(call);
      return call;
    });
    return () => calls.find((call) => driverCalls.has(call));
  }

  /** A driver has no connection of its own, and its JSON numbers are no texts. */
  static takes(commands: readonly Words[]): boolean {
    return !commands.flat().some((word) => /^(MULTI|WATCH|JSON\.NUM\w+)$/i.test(word));
  }

  /** Sends any commands, one after the other. `SELECT` chooses the bucket. Null if a reply is missing. */
  ask(commands: readonly Words[]): Reply[] | null {
    if (!this.#connect()) return null;
    const { state } = this.#harness;
    const replies: Reply[] = [];
    let database = 0;
    for (const action of commands) {
      if (action[0].toUpperCase() === 'SELECT') {
        database = Number(action[1]);
        replies.push('OK');
        continue;
      }
      const [sent, count] = [genericCallOf({ database, action }), replies.length];
      let hasEnded = false;
      this.#driver.callWith<Kind, Reply[]>(
        sent,
        (outcome) =>
          outcome.ok ? [sent.replyOf(outcome.value)] : [replyOfError(outcome.error) ?? []].flat(),
        (ending) => {
          if (Array.isArray(ending)) replies.push(...ending);
          hasEnded = true;
        },
      );
      state.runUntil(TIMEOUT_MS_MAX + 1, () => hasEnded);
      if (replies.length === count) return null;
    }
    return replies;
  }

  /** A driver's only talks are subscriptions. They begin anew after a gap. */
  say([verb, ...given]: Words): void {
    const { state, deliveries } = this.#harness;
    if (verb.endsWith('UNSUBSCRIBE')) this.#unsubscribe();
    if (!/^P?SUBSCRIBE$/.test(verb) || !this.#connect()) return;
    const scope = verb === 'SUBSCRIBE' ? 'channel' : 'pattern';
    // A message does not name its pattern.
    const names = scope === 'pattern' ? [given[0]] : [...new Set(given)];
    let isAnswered = false;
    const end = (): void => {
      for (const subscription of own.subscriptions) subscription.hasEnded = true;
    };
    const begin = (): void => {
      end();
      own.subscriptions = names.map((name) =>
        Object.assign(new Subscription(this.#driver.name, scope, name), { sinceUs: state.nowUs }),
      );
      deliveries.subscriptions.push(...own.subscriptions);
      read();
    };
    const read = (): void =>
      stream.next((outcome) => {
        const item = outcome.ok ? outcome.value : null;
        if (item === null) return end();
        if (item === 'gap')
          return state.isDisturbed
            ? begin()
            : this.#driver.fail('no fault explains the gap in its subscription');
        const name = scope === 'pattern' ? names[0] : textOf(item.channel);
        deliveries.onReceived(
          own.subscriptions[names.indexOf(name)],
          textOf(item.channel),
          textOf(item.payload),
        );
        this.#driver.soon(0, read);
      });
    const request = { channels: names.map(bytesOf), patterns: scope === 'pattern' };
    const stream = new SubscriptionStream(this.#driver.engine, request, TIMEOUT_MS_MAX, (error) => {
      isAnswered = true;
      if (error === null) begin();
      else if (state.isCalm) this.#driver.fail(error.message);
    });
    const own = { stream, subscriptions: [] as Subscription[] };
    this.#streams.push(own);
    if (!state.runUntil(TIMEOUT_MS_MAX, () => isAnswered) && state.isCalm)
      this.#driver.fail('its subscription has no answer');
  }

  act(act: (typeof CLIENT_ACTS)[number]): void {
    const { state } = this.#harness;
    if (act !== 'leave' && act !== 'half-close') return;
    state.onFault(CLIENT_LINK, [], 'reset');
    if (act === 'leave') this.#driver.cutOff(0);
    else hangUp(state.world, this.#driver.name);
  }

  /** Waits for its blocked calls first. In half of the runs, the nodes then see a reset instead of a goodbye. */
  close(): void {
    this.#harness.state.runUntil(TIMEOUT_MS_MAX + 1, () => this.#driver.pending === 0 && this.#isConnected);
    if (this.#driver.random.chance(500)) this.#driver.cutOff(0);
    this.#unsubscribe();
    this.#driver.close();
  }

  #connect(): boolean {
    const { state } = this.#harness;
    if (!state.runUntil(CONNECT_MS, () => this.#isConnected) && state.isCalm)
      this.#driver.fail('no fault explains that it cannot connect');
    return this.#isConnected;
  }

  #unsubscribe(): void {
    for (const { stream, subscriptions } of this.#streams.splice(0)) {
      for (const subscription of subscriptions) subscription.hasEnded = true;
      stream.close();
    }
  }
}

/** Null for what only a connection can send. */
function callOf(request: Request): TypedCall | null {
  const { action } = request;
  if ('multi' in action || 'watch' in action || 'inert' in action) return null;
  if (isWords(action) && hasTrait(action, 'blocks'))
    return genericCallOf(request, Math.round(waitMsOf(action)) || WAIT_MS_MAX);
  // A driver's collections send their reads without a lane, and their guarded writes as edits.
  const onlyReads = isWords(action) && parse(action).row.access === 'read' && COLLECTION_VERBS.has(action[0]);
  const edits =
    'guards' in action &&
    action.guards.length > 0 &&
    commandsIn(action).every(([verb]) => COLLECTION_VERBS.has(verb));
  return (
    typedCallOf(request) ??
    (edits ? editingCallOf(request) : null) ?? { ...genericCallOf(request), onlyReads }
  );
}
