/**
 * A session's whole state as the fragment of a URL. It needs no quotes in a shell:
 *
 *   v1/free/seed=7/t=5.25/4.1,kill,2/4.3,cut,1,3/4.5,type,1,SET%20x%201
 *
 * The version and the story come first. Then follow the seed, the time in seconds, `bug=NAME` if one is planted, and the
 * visitor's actions, each with its time. Actions after `t` happen when the session plays on.
 */
import { EnvelopeError } from '../../src/base/errors.ts';
import { type Action, CLUSTER_ACTIONS, LINK_ACTIONS, NODE_ACTIONS, type TimedAction } from './actions.ts';
import {
  ACTIONS_MAX,
  COMMAND_CHARACTERS_MAX,
  LINK_CHARACTERS_MAX,
  NODES_MAX,
  SEED_CHARACTERS_MAX,
  SESSION_US_MAX,
} from './limits.ts';
import { PLANTED_BUG } from './planted_bug.ts';
import { DEFAULT_SEED, OPENING_US, STORIES, STORY_NAMES, type StoryName } from './stories.ts';

export interface Link {
  readonly story: StoryName;
  readonly seed: string;
  readonly bug: string | null;
  readonly atUs: number;
  /** Sorted by time. */
  readonly actions: readonly TimedAction[];
}

export class LinkError extends EnvelopeError {
  constructor(message: string) {
    super('FORMAT', message);
  }
}

const VERSION = 'v1';
const QUOTED_CHARACTERS_MAX = 40;

export function openingOf(story: StoryName, seed = DEFAULT_SEED): Link {
  return { story, seed, bug: STORIES[story].bug ?? null, atUs: OPENING_US, actions: [] };
}

export function formatLink({ story, seed, bug, atUs, actions }: Link): string {
  const settings = [`seed=${encode(seed)}`, `t=${atUs / 1e6}`, ...(bug === null ? [] : [`bug=${bug}`])];
  return [VERSION, story, ...settings, ...actions.map(formatAction)].join('/');
}

/** @param sim How the user starts the simulator. */
export function playCommandLine(sim: string, link: Link): string {
  return `${sim} play ${formatLink(link)}`;
}

function formatAction(action: TimedAction): string {
  const fields: (string | number)[] = [action.atUs / 1e6, action.kind];
  if ('node' in action) fields.push(action.node);
  if ('peer' in action) fields.push(action.peer);
  if ('text' in action) fields.push(encode(action.text));
  return fields.join(',');
}

/** Also escapes what a shell would interpret, and what a chat program drops from the end of a link. */
function encode(text: string): string {
  // The round trip through UTF-8 replaces lone surrogates, which have no encoding.
  const whole = new TextDecoder('utf-8', { ignoreBOM: true }).decode(new TextEncoder().encode(text));
  return encodeURIComponent(whole).replace(/[!'()*~._]/g, (one) => `%${one.charCodeAt(0).toString(16)}`);
}

/**
 * @param text A whole URL, or only its fragment.
 * @throws LinkError
 */
export function parseLink(text: string): Link {
  const fragment = text.slice(text.indexOf('#') + 1).trim();
  if (fragment.length > LINK_CHARACTERS_MAX)
    throw new LinkError(`the link has more than ${LINK_CHARACTERS_MAX} characters`);
  // No link that we write ends in these, but the sentence around it may.
  const [version, name = '', ...parts] = fragment.replace(/[/.,;:!?)>'"]{1,4}$/, '').split('/');
  if (!/^v\d+$/.test(version))
    throw new LinkError(`this is not a link of the playground, which has '#${VERSION}/' and a scenario`);
  if (version !== VERSION)
    throw new LinkError(`the link has version ${quote(version)}, but this playground reads '${VERSION}'`);
  const story = STORY_NAMES.find((known) => known === name);
  if (story === undefined)
    throw new LinkError(`there is no scenario ${quote(name)}; there are ${STORY_NAMES.join(', ')}`);
  let link: Link = { ...openingOf(story), bug: null };
  const actions: TimedAction[] = [];
  for (const part of parts) {
    const [, setting, value] = /^(seed|t|bug)=(.*)$/.exec(part) ?? [];
    if (setting === 'seed') link = { ...link, seed: parseText(value, 'seed', SEED_CHARACTERS_MAX) };
    else if (setting === 't') link = { ...link, atUs: parseTime(value) };
    else if (setting === 'bug') link = { ...link, bug: parseBug(value) };
    else actions.push(parseTimedAction(part));
  }
  if (actions.length > ACTIONS_MAX) throw new LinkError(`a session has at most ${ACTIONS_MAX} actions`);
  return { ...link, actions: actions.sort((a, b) => a.atUs - b.atUs) };
}

function parseTimedAction(part: string): TimedAction {
  const [time, kind, ...fields] = part.split(',');
  const action = parseAction(kind, fields);
  if (action === null) throw new LinkError(`${quote(part)} is not an action; was the link cut short?`);
  return { atUs: parseTime(time), ...action };
}

function parseAction(kind: string, fields: readonly string[]): Action | null {
  if (isOneOf(CLUSTER_ACTIONS, kind) && fields.length === 0) return { kind };
  if (isOneOf(NODE_ACTIONS, kind) && fields.length === 1) return { kind, node: parseNode(fields[0]) };
  if (fields.length !== 2) return null;
  const [first, second] = fields;
  if (isOneOf(LINK_ACTIONS, kind) && first !== second)
    return { kind, node: parseNode(first), peer: parseNode(second) };
  if (kind !== 'type') return null;
  return { kind, node: parseNode(first), text: parseText(second, 'command', COMMAND_CHARACTERS_MAX) };
}

function isOneOf<T extends string>(known: readonly T[], text: string): text is T {
  return known.some((one) => one === text);
}

function parseNode(text: string): number {
  if (/^[1-9]$/.test(text) && Number(text) <= NODES_MAX) return Number(text);
  throw new LinkError(`nodes are numbered from 1 to ${NODES_MAX}, not ${quote(text)}`);
}

function parseTime(text: string): number {
  const us = Math.round(Number(text) * 1e6);
  if (/^\d+(\.\d{1,6})?$/.test(text) && us <= SESSION_US_MAX) return us;
  throw new LinkError(`a time is from 0 to ${SESSION_US_MAX / 1e6} seconds, not ${quote(text)}`);
}

function parseBug(name: string): string {
  if (name === PLANTED_BUG) return name;
  throw new LinkError(`the playground has no bug ${quote(name)}, only '${PLANTED_BUG}'`);
}

function parseText(encoded: string, what: string, charactersMax: number): string {
  let text: string;
  try {
    text = decodeURIComponent(encoded);
  } catch {
    throw new LinkError(`the ${what} ${quote(encoded)} has a broken % escape; was the link cut short?`);
  }
  if (text.length > 0 && text.length <= charactersMax) return text;
  throw new LinkError(`a ${what} has 1 to ${charactersMax} characters`);
}

function quote(text: string): string {
  return `'${text.slice(0, QUOTED_CHARACTERS_MAX)}${text.length > QUOTED_CHARACTERS_MAX ? '...' : ''}'`;
}
