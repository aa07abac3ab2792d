/** Pages of hits or rows. Equal ones come in the order in which their shards indexed them, so the model takes any order of ties. */
import { describe, type Expected, groupsOf, Matcher, matches, type Reply } from '../reply.ts';
import { compare, isAbout, type Plain } from './search_values.ts';

export interface Ranked {
  readonly rank: readonly Plain[];
}

const RESULT_PARTS = ['id', 'score', 'payload', 'sortkey', 'extra_attributes'];

/** Null comes last in both directions. */
export function sorted<Row extends Ranked>(rows: readonly Row[], isDescending: readonly boolean[]): Row[] {
  return rows.toSorted(({ rank: one }, { rank: other }) => {
    for (const [at, value] of one.entries()) {
      const order = compare(value, other[at]);
      if (order !== 0) return isDescending[at] && value !== null && other[at] !== null ? -order : order;
    }
    return 0;
  });
}

export function isTie(one: Ranked | undefined, other: Ranked | undefined): boolean {
  if (one === undefined || other === undefined) return false;
  return one.rank.every((value, at) => {
    const peer = other.rank[at];
    return (
      compare(value, peer) === 0 ||
      (typeof value === 'number' && typeof peer === 'number' && isAbout(value, peer))
    );
  });
}

/** A flat list of `head` and then what the page's rows show. @param rows All, in order. */
export function pageOf(
  head: readonly Expected[],
  rows: readonly (Ranked & { readonly shown: readonly Expected[] })[],
  offset: number,
  count: number,
): Matcher {
  const page = rows.slice(offset, offset + count);
  const test = (reply: Reply): boolean => {
    if (!Array.isArray(reply) || !matches(head, reply.slice(0, head.length))) return false;
    const [given, left] = [
      groupsOf<Reply>(reply.slice(head.length), rows[0]?.shown.length ?? 1),
      new Set(rows),
    ];
    const take = (items: Reply[], at: number): boolean => {
      const row = left.values().find((one) => isTie(one, page[at]) && matches(one.shown, items));
      return row !== undefined && left.delete(row);
    };
    return given.length === page.length && given.every(take);
  };
  return new Matcher(
    () => `${describe([...head, ...page.flatMap(({ shown }) => shown)])}, ties in any order`,
    test,
    `${Math.min(page.length, 3)} ${page.length < rows.length}`,
  );
}

/** A flat list of names and values. */
export function pairsInAnyOrder(pairs: readonly (readonly [string, Expected])[]): Matcher {
  return new Matcher(
    () => `${describe(pairs.flat(1))} in any order`,
    (reply) => {
      if (!Array.isArray(reply) || reply.length !== 2 * pairs.length) return false;
      const given = new Map(groupsOf<Reply>(reply, 2).map(([name, value]) => [name, value]));
      return pairs.every(([name, value]) => given.has(name) && matches(value, given.get(name) ?? null));
    },
  );
}

/** Gives a RESP3 reply of FT.SEARCH or FT.AGGREGATE, whose maps are flat already, the shape that it has in RESP2. */
export function resultsAsResp2(reply: readonly Reply[]): Reply {
  const { total_results, results } = Object.fromEntries(groupsOf(reply, 2));
  const partsOf = (result: Reply[]): Reply[] => {
    const parts = Object.fromEntries(groupsOf(result, 2));
    return RESULT_PARTS.flatMap((name) => (name in parts ? [parts[name]] : []));
  };
  return Array.isArray(results) ? [total_results, ...results.flatMap(partsOf)] : reply;
}
