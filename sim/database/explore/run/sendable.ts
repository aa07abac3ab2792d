/** Fits a step's request to its cluster and its way in. A mutation may have moved it anywhere. */

import { idText } from '../../model/commands/stream_content.ts';
import { nameOf } from '../../model/database.ts';
import {
  type Action,
  commandsIn,
  hasTrait,
  isWords,
  type Request,
  type Script,
} from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import { parse } from '../../model/table.ts';
import type { Entrance } from '../short_scenario.ts';
import type { Harness } from './harness.ts';
import { hasSetting, VALUE_BYTES } from './settings.ts';
import type { RunState } from './state.ts';

export interface Sendable {
  /** What the model executes. */
  readonly request: Request;
  /** The request as it is sent. */
  readonly wire: Request;
}

const messageCount = (): { value: number } => ({ value: 0 });

/** Null if the model could not tell the answer here. */
export function sendableOf(harness: Harness, { way }: Entrance, given: Request): Sendable | null {
  const { state } = harness;
  const { setup } = state;
  if (way === 'sentinel' || !isModelled(state, given.action)) return null;
  // There each master, and for a flush each shard, acts by itself.
  if (
    way === 'cluster' &&
    setup.splits !== undefined &&
    isWords(given.action) &&
    hasTrait(given.action, 'scans')
  )
    return null;
  const count = harness.once(messageCount);
  const action = mapCommands(given.action, (words) =>
    words[0].endsWith('PUBLISH') ? words.with(2, `${words[2]}.${++count.value}`) : words,
  );
  const request: Request = {
    ...(way === 'driver' ? { database: given.database } : given),
    action,
    // With shards, a revision makes a read linearizable.
    ...(setup.splits !== undefined && { hasMinRevision: false }),
  };
  return { request, wire: request };
}

/** Whether it blocks for the entries that its streams get from now on. */
export function readsFromNow({ action }: Request): boolean {
  return isWords(action) && action[0] === 'XREAD' && action.includes('BLOCK') && action.includes('$');
}

/** Gives the model the ids for which `$` stands now. No write may come before the command has arrived. */
export function withLastIds({ oracle }: RunState, request: Request): Request {
  const [words] = commandsIn(request.action);
  const { length } = parse(words).keys;
  const lastIdOf = (key: string): string => {
    const stored = oracle.latest().find(nameOf(request.database, key));
    return idText(stored?.type === 'stream' ? stored.content.lastId : 0n);
  };
  return {
    ...request,
    action: words.map((word, at) => (word === '$' ? lastIdOf(words[at - length]) : word)),
  };
}

function isModelled({ setup }: RunState, action: Action): boolean {
  const words = commandsIn(action).flat();
  // The model knows no limit on a transaction. That of these nodes is about twice this.
  if (words.reduce((bytes, { length }) => bytes + length, 0) > VALUE_BYTES) return false;
  if (setup.splits !== undefined && hasTrait(action, 'unsplit')) return false;
  return !(hasSetting(setup, 'locks') && hasTrait(action, 'flushes-all'));
}

export function mapCommands(action: Action, change: (words: Words) => Words): Action {
  if (isWords(action)) return change(action);
  if ('script' in action) return { ...action, script: action.script.map(change) };
  if ('multi' in action)
    return { multi: action.multi.map((step) => mapCommands(step, change) as Words | Script) };
  return 'guards' in action
    ? { ...action, success: action.success.map(change), failure: action.failure.map(change) }
    : action;
}
