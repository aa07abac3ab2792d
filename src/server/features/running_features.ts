/** Starts the features of one node, each with its own parts, and passes commands and events to those that have declared them. */

import { assert } from '../../base/assert.ts';
import { defectResult } from '../../kv/requests/defect.ts';
import { plainAnswer } from '../../protocol/answer.ts';
import type { ClientCommand } from '../../protocol/command.ts';
import { errorReply, type Reply } from '../../protocol/reply.ts';
import type { ClientState } from '../clients/client_state.ts';
import type { Families } from './families.ts';
import type { Events, Feature, Fetch, OwnPort, Services } from './feature.ts';
import type { ConsoleFields } from './fields.ts';
import * as listed from './list.ts';
import type { Settings } from './setting.ts';

/** Sorted by name, because loaders differ in the order of a module's exports, and a seed must give the same run in all. */
export const FEATURES: readonly Feature[] = Object.entries(listed)
  .sort(([one], [other]) => (one < other ? -1 : 1))
  .map(([, feature]) => feature);

/** All that a frontend knows of the features in general. */
export type Dispatch = Pick<RunningFeatures, 'events' | 'answer' | 'runTask' | 'prepare'>;

interface Running {
  readonly feature: Feature;
  readonly own: object;
  /** Only the feature knows their type. */
  readonly parts: never;
}

type Listener = (...args: never[]) => void;

function ignore(): void {}

export class RunningFeatures {
  /** Each calls the listening features in the order of their starts. */
  readonly events: Events = {
    command: ignore,
    result: ignore,
    batch: ignore,
    errorReply: ignore,
    clientReset: ignore,
    clientKilled: ignore,
    clientGone: ignore,
    rightsChange: ignore,
    group: ignore,
    moment: ignore,
    linkUp: ignore,
    leaderChange: ignore,
    systemChange: ignore,
    retirement: ignore,
    standbys: ignore,
    stopping: ignore,
    stop: ignore,
  };
  readonly #running = new Map<Feature, Running>();
  /** By the name of a command, the feature that executes it. */
  readonly #owners = new Map<string, Running>();
  readonly #preparing: Running[] = [];

  start(services: Omit<Services, 'reports'>, features = FEATURES): void {
    const reports = {
      info: (client: ClientState) => this.#collect(({ feature, parts }) => feature.info?.(parts, client)),
      settings: (): Settings[] => this.#collect(({ feature, parts }) => feature.settings?.(parts)),
    };
    for (const feature of features) this.#start(feature, { ...services, reports });
  }

  /** What its `start` has returned, for the node's assembly and its admin port. A feature names others in `uses` instead. */
  stateOf<Own extends object>(feature: Feature<Own>): Own {
    const running = this.#running.get(feature);
    assert(running !== undefined, 'a feature starts before it is used');
    return running.own as Own;
  }

  answer(name: string, args: readonly Uint8Array[], client: ClientState): Reply {
    const owner = this.#owners.get(name);
    try {
      return owner?.feature.handlers?.[name]?.(args, client, owner.parts) ?? noHandler(name);
    } catch (error) {
      return plainAnswer(defectResult(error, 'command'));
    }
  }

  /** Calls `done` once, possibly before returning. */
  runTask(
    name: string,
    args: readonly Uint8Array[],
    client: ClientState,
    done: (reply: Reply) => void,
  ): void {
    const owner = this.#owners.get(name);
    const task = owner?.feature.tasks?.[name];
    if (owner === undefined || task === undefined) done(noHandler(name));
    else task(args, client, owner.parts, done);
  }

  /** Null if the command can start at once. */
  prepare(client: ClientState, command: ClientCommand): Fetch | null {
    if (command.verb === 'ask' || client.rights === null) return null;
    for (const { feature, parts } of this.#preparing) {
      const fetch = feature.prepare?.(parts, client, command);
      if (fetch) return fetch;
    }
    return null;
  }

  metrics(out: Families): void {
    for (const { feature, parts } of this.#running.values()) feature.metrics?.(parts, out);
  }

  consoleFields(): ConsoleFields {
    return Object.assign({}, ...this.#collect(({ feature, parts }) => feature.consoleFields?.(parts)));
  }

  ports(): OwnPort[] {
    return this.#collect(({ feature, parts }) => feature.port?.(parts));
  }

  #start(feature: Feature, services: Services): Running {
    const started = this.#running.get(feature);
    if (started !== undefined) return started;
    const given: object = Object.assign(
      Object.fromEntries(feature.needs.map((name) => [name, services[name]])),
      ...feature.uses.map((used) => this.#start(used, services).own),
    );
    const own = feature.start(given as never);
    const running = { feature, own, parts: { ...given, ...own } as never };
    this.#running.set(feature, running);
    for (const name of Object.keys({ ...feature.handlers, ...feature.tasks })) {
      assert(!this.#owners.has(name), 'a command belongs to one feature', { name });
      this.#owners.set(name, running);
    }
    if (feature.prepare !== undefined) this.#preparing.push(running);
    for (const [name, listener] of Object.entries<Listener>(feature.on ?? {}))
      this.#listen(name as keyof Events, listener.bind(null, running.parts));
    return running;
  }

  #listen(name: keyof Events, listener: Listener): void {
    const events: Record<keyof Events, Listener> = this.events;
    const earlier = events[name];
    const both: Listener = (...args) => {
      earlier(...args);
      listener(...args);
    };
    events[name] = earlier === ignore ? listener : both;
  }

  #collect<Value>(take: (running: Running) => Value | null | undefined): Value[] {
    return [...this.#running.values()].flatMap((running) => take(running) ?? []);
  }
}

function noHandler(name: string): Reply {
  return errorReply(`no feature of this node executes '${name}'`);
}
