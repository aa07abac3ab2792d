/**
 * Compiles many bugs into one program. A function with bugs gets a copy of its body for each, and the global `$bugs` says
 * which are switched on. A thread thus keeps its optimised code from one bug to the next. The function also notes in
 * `$entered` that it ran, which shows which runs its bugs can affect.
 */
import type { AnyNode } from 'acorn';
import { plantIn } from '../model_check/planting.ts';
import { parseSource, walk } from './generated/syntax.ts';
import type { Mutant } from './mutant.ts';

interface TextSpan {
  readonly start: number;
  readonly end: number;
}

interface Alternative {
  readonly number: number;
  /** The function's body with the bug, without braces. */
  readonly text: string;
}

interface Body extends TextSpan {
  readonly alternatives: Alternative[];
}

/** Declares the globals of a program with switches for bugs 1 to `bugs`. */
export function switchGlobals(bugs: number): string {
  return `globalThis.$bugs = new Uint8Array(${bugs + 1}); globalThis.$entered = new Uint8Array(${bugs + 1});`;
}

/**
 * @param numbers The place in `$bugs` of each mutant, from 1, by name. Mutants outside any function cannot be switched, and
 * are removed from this map.
 */
export function insertBugSwitches(
  text: string,
  mutants: readonly Mutant[],
  numbers: Map<string, number>,
): string {
  const bodies = bodiesOf(text);
  const switched = new Set<Body>();
  for (const mutant of mutants) {
    const body = bodyAround(bodies, changeOf(text, mutant));
    const number = numbers.get(mutant.name) ?? 0;
    if (body === undefined) {
      numbers.delete(mutant.name);
      continue;
    }
    const planted = plantIn(text, mutant);
    const end = body.end - 1 + planted.length - text.length;
    body.alternatives.push({ number, text: planted.slice(body.start + 1, end) });
    switched.add(body);
  }
  return write(
    text,
    { start: 0, end: text.length },
    bodies.filter((body) => switched.has(body)),
  );
}

/** The mutants that an earlier one would hide if all were switched on, since a function runs only one copy of its body. */
export function hiddenMutants(text: string, mutants: readonly Mutant[]): Mutant[] {
  const bodies = bodiesOf(text);
  const spans = mutants.map((mutant) => changeOf(text, mutant));
  return mutants.filter((_mutant, at) =>
    spans.some((other, place) => {
      const body = bodyAround(bodies, other);
      if (body === undefined || bodyAround([body], spans[at]) === undefined) return false;
      return place < at || body !== bodyAround(bodies, spans[at]);
    }),
  );
}

/** The innermost one, since bodies are sorted by their start. */
function bodyAround(bodies: readonly Body[], change: TextSpan): Body | undefined {
  return bodies.findLast(({ start, end }) => start < change.start && change.end < end);
}

/** Returns a span of the source, with a branch on `$bugs` inserted in each function body that has bugs. */
function write(text: string, { start, end }: TextSpan, bodies: readonly Body[]): string {
  let written = '';
  let at = start;
  for (const body of bodies) {
    if (body.start < at || body.end > end) continue;
    const inside = { start: body.start + 1, end: body.end - 1 };
    const others = body.alternatives.map(
      (other) => `if ($bugs[${other.number}] === 1) {${other.text}} else `,
    );
    const notes = body.alternatives.map((other) => `$entered[${other.number}] = 1; `);
    written += `${text.slice(at, body.start)}{${notes.join('')}${others.join('')}{${write(text, inside, bodies)}}}`;
    at = body.end;
  }
  return written + text.slice(at, end);
}

/** All function bodies, sorted by their start. */
function bodiesOf(text: string): Body[] {
  const bodies: Body[] = [];
  walk(parseSource('', text).tree, (node) => {
    const body = bodyOf(node);
    if (body !== null) bodies.push({ start: body.start, end: body.end, alternatives: [] });
    return true;
  });
  return bodies;
}

function bodyOf(node: AnyNode): AnyNode | null {
  switch (node.type) {
    case 'FunctionDeclaration':
    case 'FunctionExpression':
    case 'ArrowFunctionExpression':
      return node.body.type === 'BlockStatement' ? node.body : null;
    default:
      return null;
  }
}

/** The span that a mutant really changes, without the common prefix and suffix. */
function changeOf(text: string, { find, replace }: Mutant): TextSpan {
  const shorter = Math.min(find.length, replace.length);
  let before = 0;
  while (before < shorter && find[before] === replace[before]) before++;
  let behind = 0;
  while (behind < shorter - before && find.at(-1 - behind) === replace.at(-1 - behind)) behind++;
  const start = text.indexOf(find);
  return { start: start + before, end: start + find.length - behind };
}
