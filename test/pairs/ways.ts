/** The ways in which a command reaches a node, and when two of their answers are the same. */
import type { Host, Protocol } from './cluster.ts';
import { type Answer, Failure, Unordered, type Words } from './lines.ts';

export interface Way {
  readonly name: string;
  readonly layout: 'whole' | 'split';
  readonly host: Host;
  readonly form: 'plain' | 'multi' | 'script' | 'thread' | 'driver';
  /** As in Redis, a null of RESP3 is Lua's nil, at which a list ends. */
  readonly endsAtNull?: boolean;
}

export const PLAINLY: Way = { name: 'plainly', layout: 'whole', host: 'node1', form: 'plain' };
export const WAYS: readonly Way[] = [
  { ...PLAINLY, name: 'in MULTI', form: 'multi' },
  { ...PLAINLY, name: 'in a script', form: 'script' },
  { ...PLAINLY, name: 'in a script on its thread', form: 'thread' },
  { ...PLAINLY, name: 'by a driver', form: 'driver' },
  { ...PLAINLY, name: 'through the proxy', host: 'proxy' },
  { ...PLAINLY, name: 'on shards', layout: 'split' },
  { ...PLAINLY, name: 'at a standby', host: 'standby' },
];

/** When simulated time begins. */
const EPOCH_MS = 1_704_067_200_000;
const DAY_MS = 86_400_000;
/** The fields that describe the node that answers, or its work, and not the data. */
const LOCAL_FIELDS = new Set<Answer>([
  'execution_time',
  'number_of_uses',
  'dialect_stats',
  'cursor_stats',
  'built',
  'vset-uid',
  'hnsw-max-node-uid',
  'generation',
  'digest',
]);

/** Lua's `unpack` takes no more, here as in Redis. */
export const SCRIPT_WORDS_MAX = 7990;

export function commandsOf(way: Way, words: Words, protocol: Protocol): Words[] {
  if (way.form === 'multi') return [['MULTI'], words, ['EXEC']];
  if (!isScript(way)) return [words];
  return [['EVAL', `redis.setresp(${protocol}) return redis.pcall(unpack(ARGV))`, '0', ...words]];
}

/** Takes the command's own answer from those to `commandsOf`. Undefined if one is missing. */
export function answerIn({ form }: Way, answers: readonly Answer[]): Answer | undefined {
  if (form !== 'multi') return answers[0];
  const [, queued, executed] = answers;
  if (queued !== 'QUEUED') return queued;
  return Array.isArray(executed) ? executed[0] : executed;
}

/**
 * Returns the place of the first difference, with both answers there, or null.
 * @param again Another plain answer, at a later time and revision. What differs in that, such as an age, is not compared.
 */
export function differenceOf(
  way: Way,
  plain: Answer,
  other: Answer,
  again = plain,
  path = '',
): string | null {
  if (isSame(way, plain, other)) return null;
  const [ones, others, later] = [plain, other, again].map((answer) =>
    withoutLocalFields(itemsOf(answer, way)),
  );
  if (ones === null ? !isSame(way, plain, again) : isDrawn(ones, later)) return null;
  const isSameType = typeOf(plain) === typeOf(other) || (way.form === 'driver' && typeOf(plain) === 'set');
  if (ones === null || others === null || !isSameType)
    return `${path || 'the answer'} is ${show(other)}, and plainly ${show(plain)}`;
  for (let at = 0; at < Math.max(ones.length, others.length); at++) {
    if (ones[at] === others[at]) continue;
    const difference = differenceOf(way, ones[at], others[at], later?.[at], `${path}[${at}]`);
    if (difference !== null) return difference;
  }
  return null;
}

function withoutLocalFields(items: readonly Answer[] | null): readonly Answer[] | null {
  if (!items?.some((item) => LOCAL_FIELDS.has(item))) return items;
  return items.filter((item, at) => !LOCAL_FIELDS.has(item) && !LOCAL_FIELDS.has(items[at - 1]));
}

const isRecentTime = (answer: Answer): boolean =>
  typeof answer === 'bigint' && answer >= EPOCH_MS && answer < EPOCH_MS + DAY_MS;

function isSame(way: Way, plain: Answer, other: Answer): boolean {
  // The ways begin an error with different words.
  if (plain instanceof Failure)
    return other instanceof Failure && other.text.endsWith(plain.text.replace(/^[A-Z]+ /, ''));
  // The clusters have got their data at different times.
  if (isRecentTime(plain) && isRecentTime(other)) return true;
  // Lua has only doubles.
  if (isScript(way) && typeof plain === 'bigint' && other === BigInt.asIntN(64, BigInt(Number(plain))))
    return true;
  return Object.is(plain, other);
}

/** Whether most items change from one answer to the next. The others are then equal only by chance. */
function isDrawn(items: readonly Answer[], later: readonly Answer[] | null): boolean {
  if (later?.length !== items.length) return true;
  return items.filter((item, at) => typeof item === 'string' && item !== later[at]).length > items.length / 2;
}

export function isScript({ form }: Way): boolean {
  return form === 'script' || form === 'thread';
}

function typeOf(answer: Answer): string {
  return answer instanceof Unordered ? answer.type : typeof answer;
}

/** A Lua table keeps neither the order of its keys nor a key twice. */
function itemsOf(answer: Answer, way: Way): readonly Answer[] | null {
  if (Array.isArray(answer))
    return way.endsAtNull === true && answer.includes(null) ? answer.slice(0, answer.indexOf(null)) : answer;
  if (!(answer instanceof Unordered)) return null;
  if (!isScript(way)) return answer.items;
  const { type, items } = answer;
  const table = new Map<string, Answer>();
  for (let at = 0; at < items.length; at += type === 'map' ? 2 : 1)
    if (type === 'set' || items[at + 1] !== null)
      table.set(String(items[at]), type === 'map' ? items[at + 1] : null);
  return [...table.keys()].sort().flatMap((name) => [name, table.get(name) ?? null]);
}

export function show(answer: Answer | Words | undefined): string {
  if (answer instanceof Failure) return `-${answer.text.slice(0, 200)}`;
  if (answer instanceof Unordered) return `${answer.type} ${show(answer.items)}`;
  if (typeof answer === 'string')
    return /^[!-~]{1,40}$/.test(answer)
      ? answer
      : JSON.stringify(answer.slice(0, 40)) + (answer.length > 40 ? `…(${answer.length})` : '');
  if (!Array.isArray(answer)) return typeof answer === 'bigint' ? `:${answer}` : `${answer}`;
  const shown =
    answer.length > 18 ? [...answer.slice(0, 12), `...(${answer.length})`, ...answer.slice(-5)] : answer;
  return `[${shown.map(show).join(' ').slice(0, 400)}]`;
}
