/**
 * Plays a short scenario in the simulated world.
 *
 * After the last step the faults heal and the cluster **lies quiet**: it must finish its work, and give the clients all that
 * they wait for, before anybody sends it another request. Traffic would hide a forgotten timer or wake-up. Only then are all keys
 * read, and the nodes stopped.
 */

import { toError } from '../../../../src/base/errors.ts';
import { setWitness } from '../../../../src/base/witness.ts';
import { DATABASES } from '../../model/command.ts';
import type { Reply } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import { checkRecords } from '../../world/audit/records.ts';
import type { Call } from '../../world/oracle/call.ts';
import { blocks } from '../../world/oracle/call.ts';
import { readsOfAll } from '../../world/oracle/reads_of_all.ts';
import { repeat } from '../../world/profiles/profile.ts';
import type { RunResult } from '../../world/result.ts';
import { type Scenario, scenarioWithoutEvents } from '../../world/scenario.ts';
import { World } from '../../world/world.ts';
import { Leftovers, vectorHolderOf } from '../checks/at_rest.ts';
import { ClusterTime } from '../checks/cluster_time.ts';
import { KeyEvents } from '../checks/key_events.ts';
import { checkMajorityServes } from '../checks/majority.ts';
import { checkMatchIndices } from '../checks/match_indices.ts';
import { Minorities } from '../checks/minority.ts';
import { PlainReplies, plainScenarioOf, type StepReplies } from '../checks/plain_replies.ts';
import { SharedCursors } from '../checks/shared_cursors.ts';
import { type CLIENT_ACTS, entranceOf, type ShortScenario, type Step } from '../short_scenario.ts';
import { say } from '../talks/all.ts';
import { follow } from '../talks/keys/followers.ts';
import { ClusterControl } from './cluster_control.ts';
import { DriverClient } from './driver_client.ts';
import { Harness } from './harness.ts';
import { RespClient } from './resp_client.ts';
import { readsFromNow, sendableOf, withLastIds } from './sendable.ts';
import { hasSetting, worldOptionsOf } from './settings.ts';
import { CLIENT_LINK, RECOVERY_MS, RunState } from './state.ts';

export const SHORT_SEED = 'short';
/** Lets a failover end, so that the next step meets the new leader. */
const STEP_MS_MAX = 1500;
/** Enough for a blocking command to arrive and find nothing. */
const BLOCKED_MS = 60;
/** The longest wait for a point or a mark. */
const WAIT_MS_MAX = 20_000;
const LOOK_MS = 20;
/** The manual promises `expired` within a second, and everything else sooner. */
const UNDISTURBED_MS = 1500;
/** More than all timeouts that one call can meet. */
const TIMEOUTS_MS = 35_000;
const READ_ATTEMPTS = 20;

/** Steps that may depend on what the earlier ones have done. */
export type StepSource = (harness: Harness) => Iterable<Step>;

export interface Played {
  /** Up to the step that has failed. */
  readonly scenario: ShortScenario;
  readonly result: RunResult;
  readonly stepReplies: StepReplies;
  /** The `ask` steps that were compared with a plain node. That ends when a fault has made a command fail. */
  readonly comparedSteps: number;
}

export type Player = (start: Omit<ShortScenario, 'steps'>, source: StepSource) => Played;

export function scriptOf({ noise, setup }: Omit<ShortScenario, 'steps'>): Scenario {
  return scenarioWithoutEvents(SHORT_SEED, worldOptionsOf(setup), noise);
}

export function playShortScenario(scenario: ShortScenario, world?: World): Played {
  const plainScenario = plainScenarioOf(scenario);
  const plain = plainScenario && playSteps(plainScenario, () => plainScenario.steps);
  return playSteps(scenario, () => scenario.steps, world, plain);
}

/**
 * @param world Made from `scriptOf`.
 * @param plain The run of the same `ask` steps on a plain node.
 */
export function playSteps(
  { noise, setup }: Omit<ShortScenario, 'steps'>,
  source: StepSource,
  world = new World(SHORT_SEED, scriptOf({ noise, setup }), null),
  plain: Played | null = null,
): Played {
  const steps: Step[] = [];
  const state = new RunState(world, setup);
  const plainReplies = new PlainReplies(state, plain?.stepReplies ?? null);
  if (plain?.result.failure) world.fail('plain node', plain.result.failure.message);
  world.enter(() => {
    setWitness(state.oracle.commitOrder);
    try {
      const run = new ShortRun(state, plainReplies);
      for (const step of source(run.harness)) {
        if (world.failed) return;
        steps.push(step);
        run.take(step);
      }
      run.finish();
    } catch (error) {
      world.fail('client panic', toError(error).stack ?? String(error));
    }
  });
  world.otherOperations = state.oracle.checked;
  return {
    scenario: { noise, setup, steps },
    result: world.result(),
    stepReplies: plainReplies.stepReplies,
    comparedSteps: plainReplies.compared,
  };
}

class ShortRun {
  readonly harness: Harness;
  readonly #state: RunState;
  readonly #control: ClusterControl;
  readonly #events: KeyEvents;
  readonly #leftovers: Leftovers;
  readonly #cursors: SharedCursors;
  readonly #clients = new Map<string, RespClient | DriverClient>();
  readonly #stopLooking: () => void;
  readonly #plainReplies: PlainReplies;

  constructor(state: RunState, plainReplies: PlainReplies) {
    const harness = new Harness(state);
    this.#state = state;
    this.#plainReplies = plainReplies;
    this.harness = harness;
    this.#events = new KeyEvents(state, harness.deliveries);
    this.#control = new ClusterControl(harness);
    this.#cursors = new SharedCursors(state.world);
    this.#leftovers = new Leftovers(harness, () => this.#control.start());
    const watches = [new Minorities(state), new ClusterTime(state)];
    this.#stopLooking = repeat(state.world, LOOK_MS, () => {
      for (const watch of [
        harness.obstacles,
        harness.waiting,
        harness.unknownOutcomes,
        harness.refusals,
        ...watches,
      ])
        watch.look();
      checkMatchIndices(state.world);
    });
  }

  take(step: Step): void {
    const { mishaps } = this.#control;
    const before = mishaps.points;
    if ('waitMs' in step) this.#state.world.advance(step.waitMs);
    else if ('fault' in step) this.#control.inject(step.fault);
    else if ('mishap' in step) mishaps.arm(step);
    else if ('pass' in step) this.#state.runUntil(WAIT_MS_MAX, () => mishaps.points >= before + step.pass);
    else if ('until' in step) this.#awaitMark(step.until);
    else if ('serve' in step) checkMajorityServes(this.harness);
    else if ('heal' in step) this.#control.recover(step.heal);
    else if ('restore' in step) this.#control.restore();
    else if ('ask' in step) this.#plainReplies.check(step.client, step.ask, this.#ask(step.client, step.ask));
    else if (!this.harness.admits(step.client)) return;
    else if ('send' in step) this.#send(step);
    else if ('say' in step) this.#say(step.client, step.say);
    else this.#act(step.client, step.act);
    if (hasSetting(this.#state.setup, 'followers') && 'send' in step && step.overlapUs === undefined)
      follow(this.harness);
  }

  finish(): void {
    const [{ world, setup }, { actors }] = [this.#state, this.#control];
    const blackout = [
      () => this.#state.onFault('crash'),
      () => world.phases.blackout(),
      () => this.#control.awaitRest(),
      () => this.#readAll(),
      () => actors.afterBlackout?.(),
    ];
    const phases = [
      () => actors.onCalm(),
      () => this.#lieQuiet(),
      () => this.#control.awaitRest(),
      () => this.#state.settle(RECOVERY_MS, () => this.#cursors.missing()),
      () => this.#readAll(),
      () => actors.finish?.(),
      () => this.#leftovers.awaitTables(),
      () => this.harness.proxy?.finish(),
      () => this.#leftovers.awaitTimers(),
      ...(hasSetting(setup, 'blackout') ? blackout : []),
      () => this.#control.awaitRest(),
      () => this.#leftovers.awaitTables(),
      () => checkRecords(world),
      () => this.#freeVectors(),
      this.#stopLooking,
      () => this.#state.onFault('stop'),
      () => world.phases.shutDown(),
      () => hasSetting(setup, 'blackout') && world.phases.checkFiles(),
    ];
    for (const phase of phases) if (!world.failed) phase();
  }

  #awaitMark(name: string): void {
    const { marks } = this.#state;
    marks.delete(name);
    this.#state.runUntil(WAIT_MS_MAX, () => marks.has(name));
  }

  #clientOf(name: string): RespClient | DriverClient {
    const client =
      this.#clients.get(name) ??
      new (entranceOf(name).way === 'driver' ? DriverClient : RespClient)(this.harness, name);
    this.#clients.set(name, client);
    return client;
  }

  #send({ client, send, overlapUs }: Extract<Step, { send: unknown }>): void {
    const [state, harness] = [this.#state, this.harness];
    const isAlone = (): boolean =>
      send.length === 1 && overlapUs === undefined && !state.isArmed && harness.isIdle && !state.isDisturbed;
    const requests = send.flatMap((given) => {
      const sendable = sendableOf(harness, entranceOf(client), given);
      if (sendable === null || !readsFromNow(given)) return sendable ?? [];
      const request = withLastIds(state, sendable.request);
      return { request, wire: isAlone() ? sendable.wire : request };
    });
    if (requests.length === 0) return;
    const unanswered = this.#clientOf(client).send(requests);
    if (overlapUs !== undefined) {
      state.runUntil(overlapUs / 1000, () => false);
      return;
    }
    state.runUntil(STEP_MS_MAX, () => {
      const oldest = unanswered();
      return oldest === undefined || blocks(oldest);
    });
    state.runUntil(BLOCKED_MS, () => unanswered() === undefined);
  }

  /** Null if some replies are missing. Node 1 stands in for a way that cannot take the commands. */
  #ask(name: string, commands: readonly Words[]): Reply[] | null {
    const isDriver = entranceOf(name).way === 'driver';
    const client = isDriver && DriverClient.takes(commands) ? this.#clientOf(name) : null;
    if (client instanceof DriverClient) return client.ask(commands);
    const line = this.harness.lineOf(isDriver || !this.harness.admits(name) ? 'a@1' : name);
    const replies = line.ask([['ERRORS', 'CODES'], ...commands]);
    line.leave();
    return replies?.slice(1) ?? null;
  }

  #say(name: string, words: Words): void {
    const client = this.#clientOf(name);
    if (!(client instanceof DriverClient)) say(this.harness, name, words);
    else client.say(words);
  }

  #act(name: string, act: (typeof CLIENT_ACTS)[number]): void {
    const client = this.#clientOf(name);
    if (client instanceof DriverClient) {
      client.act(act);
      return;
    }
    const line = this.harness.lineOf(name);
    if (act === 'leave') line.leave();
    else if (act === 'half-close') line.halfClose();
    else if (act === 'read') line.endpoint.resume();
    else {
      // It holds up those who wait for what its answers have pinned.
      this.#state.onFault('stall');
      line.isStalled = true;
      line.endpoint.pause();
    }
  }

  #lieQuiet(): void {
    const [state, harness] = [this.#state, this.harness];
    // With tiny slices, each script of a pipeline may take a fifth of a second.
    const isSlowed = state.isDisturbed || state.isRearranged || state.world.options.tinySizes.length > 0;
    const limitMs = isSlowed ? RECOVERY_MS : UNDISTURBED_MS;
    for (const { endpoint } of harness.lines) endpoint.resume();
    // Healing would end a wait that the faults do not explain.
    const isFree = (call: Call): boolean => !harness.obstacles.hinder(harness.lineWith(call));
    state.settle(TIMEOUTS_MS, () => harness.waiting.unanswered(harness.waitingCalls.filter(isFree)));
    this.#awaitTimeouts();
    this.#control.heal();
    state.settle(limitMs, () => harness.unanswered());
    // The writes behind a blocked call must not come after the last look at the events.
    for (const line of harness.lines) if (line.pending.length > 0) line.leave();
    state.world.advance(BLOCKED_MS);
    this.#events.finish();
    state.settle(limitMs, () => harness.undelivered());
    for (const line of harness.lines) line.leave();
    this.#writeThroughEngines();
    for (const client of this.#clients.values()) if (client instanceof DriverClient) client.close();
  }

  /** The proxy and the drivers have lived through the faults, and must serve again. */
  #writeThroughEngines(): void {
    const [state, harness] = [this.#state, this.harness];
    if (!state.isDisturbed || state.pastFaults.has('setup') || this.#plainReplies.stepReplies.length > 0)
      return;
    const drivers = [...this.#clients.keys()].filter((name) => entranceOf(name).way === 'driver');
    for (const client of drivers) this.#say(client, ['UNSUBSCRIBE']);
    for (const client of harness.proxy === null ? drivers : [...drivers, 'healed@proxy'])
      this.#send({ client, send: [{ database: DATABASES[0], action: ['INCR', 'healed'] }], overlapUs: 0 });
    state.settle(RECOVERY_MS, () => harness.unanswered());
    for (const line of harness.lines) line.leave();
  }

  /** While the faults last, a running node must still answer each call in the end, if only with an error. */
  #awaitTimeouts(): void {
    const { world, pastFaults, hasTrueClocks } = this.#state;
    for (const line of hasTrueClocks ? this.harness.lines : []) {
      const { oldestCall: call, endpoint } = line;
      const isExcused = (): boolean =>
        endpoint.peer?.isClosed !== false || endpoint.peer.process.paused || pastFaults.has(CLIENT_LINK);
      if (
        call !== undefined &&
        !blocks(call) &&
        !this.#state.runUntil(TIMEOUTS_MS, () => line.oldestCall !== call || isExcused())
      )
        world.fail('waiting', `no timeout has ended ${call}`);
    }
  }

  /** Deleting all data must free the memory that is counted for it. */
  #freeVectors(): void {
    const state = this.#state;
    const holder = vectorHolderOf(state);
    if (holder === undefined) return;
    this.#send({ client: `flusher@${holder}`, send: [{ database: DATABASES[0], action: ['FLUSHALL'] }] });
    const line = this.harness.lineOf(`flusher@${holder}`);
    const [flush] = line.order.pipeline;
    line.leave();
    if (flush?.hasTakenEffect && state.oracle.latest().all().length === 0)
      state.settle(RECOVERY_MS, () =>
        vectorHolderOf(state) === undefined
          ? null
          : {
              check: 'leftover',
              message: `the empty node ${vectorHolderOf(state)} counts memory for vectors`,
            },
      );
    this.#control.awaitRest();
  }

  #readAll(): void {
    // The model has not seen the writes of `ask` steps.
    if (this.#plainReplies.stepReplies.length > 0) return;
    const { world, oracle } = this.#state;
    const requests = readsOfAll(oracle);
    for (let attempt = 1; !world.failed; attempt++) {
      const client = `reader@${world.inService().at(-attempt % world.inService().length)?.id}`;
      const line = this.harness.lineOf(client);
      const unanswered = this.#clientOf(client).send(
        requests.flatMap((one) => sendableOf(this.harness, line.entrance, one) ?? []),
      );
      this.#state.runUntil(RECOVERY_MS, () => unanswered() === undefined);
      line.leave();
      const open = line.order.pipeline.find(({ end }) => end === null);
      if (open === undefined) return;
      if (attempt === READ_ATTEMPTS) world.fail('liveness', `the healed cluster has no answer to ${open}`);
      world.advance(world.options.timing.electionTimeoutMs);
    }
  }
}
