/** A short scenario as one line of JSON. A run of one character is written as `_…250…`; no request has that mark, since they are Latin-1. */

import { EnvelopeError, toError } from '../../../src/base/errors.ts';
import { OLDEST_PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { sizeNames } from '../../../src/base/sizes.ts';
import { SLOTS } from '../../../src/codec/slots.ts';
import { commandsIn } from '../model/request.ts';
import { parse } from '../model/table.ts';
import { faultProblem } from '../world/faults/faults.ts';
import { MAYBES, SETTINGS } from './run/settings.ts';
import {
  CLIENT_ACTS,
  CLIENT_NAME,
  MISHAPS,
  type Setup,
  type ShortScenario,
  type Step,
} from './short_scenario.ts';
import { parseTalk } from './talks/all.ts';

const MACHINES_MAX = 7;

export function encodeShortScenario({ noise, setup, steps }: ShortScenario): string {
  const shorten = (_name: string, value: unknown): unknown =>
    typeof value === 'string'
      ? value.replaceAll(/(.)\1{11,}/gs, ({ length }, one) => `${one}…${length}…`)
      : value;
  return `${JSON.stringify({ noise, setup, steps }, shorten)}\n`;
}

/** Tells the file of a short scenario from that of the world or a lab. */
export function isShortScenario(text: string): boolean {
  try {
    return 'setup' in JSON.parse(text);
  } catch {
    return false;
  }
}

/** For a text that `encodeShortScenario` has written, or that `parseShortScenario` has accepted. */
export function decodeShortScenario(text: string): ShortScenario {
  const expand = (_name: string, value: unknown): unknown =>
    typeof value === 'string'
      ? value.replaceAll(/(.)…(\d{1,8})…/gs, (_all, one, count) => one.repeat(Number(count)))
      : value;
  return JSON.parse(text, expand);
}

/** @throws EnvelopeError `FORMAT`, naming the invalid field. */
export function parseShortScenario(text: string, file: string): ShortScenario {
  let place = '';
  try {
    const { noise, setup, steps } = decodeShortScenario(text);
    expect(isCount(noise), '`noise` is not a whole number');
    checkSetup(setup ?? {});
    expect(Array.isArray(steps), '`steps` is not a list');
    for (const [at, step] of steps.entries()) {
      place = `\`steps[${at}]\`: `;
      checkStep(step);
    }
    return { noise, setup, steps };
  } catch (error) {
    throw new EnvelopeError('FORMAT', `${file} is not a short scenario: ${place}${toError(error).message}`);
  }
}

function checkSetup({
  nodes,
  spares = 0,
  splits = [],
  settings = [],
  tiny = [],
  maybes = {},
  revision = OLDEST_PEER_REVISION,
  lastIndex = 0,
  events = '',
}: Setup): void {
  expect(
    isCount(nodes) && isCount(spares) && nodes > 0 && nodes + spares <= MACHINES_MAX,
    `\`setup.nodes\` and \`setup.spares\` are not 1 to ${MACHINES_MAX} together`,
  );
  expect(
    Array.isArray(splits) && splits.every((slot) => isCount(slot) && slot > 0 && slot < SLOTS),
    '`setup.splits` is not a list of slots',
  );
  expect(
    Array.isArray(settings) && settings.every((name) => Object.hasOwn(SETTINGS, name)),
    `\`setup.settings\` is not a list of some of ${Object.keys(SETTINGS).join(', ')}`,
  );
  expect(Array.isArray(tiny), '`setup.tiny` is not a list');
  for (const start of tiny)
    expect(
      sizeNames().some((name) => name.startsWith(start)),
      `\`setup.tiny\`: no size begins with ${start}`,
    );
  for (const [name, permille] of Object.entries(maybes))
    expect(
      MAYBES.includes(name) && isCount(permille),
      `\`setup.maybes\`: ${name} is not a rare path with a chance`,
    );
  expect(
    isCount(revision) && revision <= OLDEST_PEER_REVISION,
    `\`setup.revision\` is above ${OLDEST_PEER_REVISION}, from which a cluster upgrades`,
  );
  expect(isCount(lastIndex), '`setup.lastIndex` is not a whole number');
  expect(typeof events === 'string', '`setup.events` is not a text');
}

function checkStep(step: Step): void {
  expect(typeof step === 'object' && step !== null, 'it is not an object');
  if ('send' in step || 'say' in step || 'ask' in step || 'act' in step)
    expect(CLIENT_NAME.test(step.client), '`client` is not a name such as a@1 or a@proxy');
  if ('send' in step) {
    expect(Array.isArray(step.send), '`send` is not a list');
    expect(isCount(step.overlapUs ?? 0), '`overlapUs` is not a whole number');
    for (const request of step.send) {
      expect(
        isCount(request?.database) && typeof request.action === 'object',
        'a request lacks `database` or `action`',
      );
      for (const words of commandsIn(request.action)) parse(words);
    }
  } else if ('say' in step) parseTalk(step.say);
  else if ('ask' in step)
    expect(Array.isArray(step.ask) && step.ask.every(isCommand), '`ask` is not a list of lists of words');
  else if ('act' in step)
    expect(CLIENT_ACTS.includes(step.act), `\`act\` is not one of ${CLIENT_ACTS.join(', ')}`);
  else if ('waitMs' in step) expect(isCount(step.waitMs), '`waitMs` is not a whole number');
  else if ('fault' in step) {
    const problem = faultProblem({ ...step.fault }, MACHINES_MAX);
    expect(problem === null, `${problem}`);
  } else if ('mishap' in step) {
    expect(MISHAPS.includes(step.mishap), `\`mishap\` is not one of ${MISHAPS.join(', ')}`);
    expect(isCount(step.after), '`after` is not a whole number');
    expect((step.among ?? 'calls') === 'calls', '`among` is not "calls"');
  } else if ('pass' in step) expect(isCount(step.pass), '`pass` is not a whole number');
  else if ('until' in step) expect(typeof step.until === 'string', '`until` is not a text');
  else
    expect(
      'heal' in step || 'serve' in step || 'restore' in step,
      'it has none of send, say, ask, act, waitMs, fault, mishap, pass, until, serve, restore and heal',
    );
}

function expect(holds: boolean, otherwise: string): void {
  if (!holds) throw new Error(otherwise);
}

function isCommand(words: unknown): boolean {
  return Array.isArray(words) && words.length > 0 && words.every((word) => typeof word === 'string');
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
