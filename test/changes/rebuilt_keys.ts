/** Rebuilds keys of text from their events as JSON, by the manual alone, in the form of `contentOf`. */
import { expect } from 'vitest';

type Fields = Readonly<Record<string, string | number>>;

/** What a JSON line and a Kafka message both have. */
export interface TextEvent {
  readonly id: string;
  readonly position: { readonly index: number };
  readonly op: string;
  readonly key: string;
  readonly type: string;
  readonly after?: string;
  readonly expires_at_ms?: number;
  readonly members?: readonly { readonly before: Fields | null; readonly after: Fields | null }[];
}

interface Key {
  last: TextEvent;
  readonly elements: unknown[];
  readonly members: Map<string, Fields>;
}

export function eventsOfLines(text: string): TextEvent[] {
  expect(text.at(-1) ?? '\n').toBe('\n');
  return text.split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line)));
}

export function eventOfEnvelope(text: string): TextEvent {
  const { before, after, source, op } = JSON.parse(text);
  const row = after ?? before;
  const name = { r: 'snapshot', c: 'create', u: 'update', d: 'delete' }[op as 'r'];
  return { ...row, id: source.id, position: source, op: name, after: row.value };
}

/** Skips the repeats, and checks that each key's other events come in the order of the log. */
export function rebuiltKeys(events: readonly TextEvent[]): Record<string, unknown> {
  const keys = new Map<string, Key>();
  const ids = new Set<string>();
  for (const event of events) {
    if (ids.has(event.id) || event.op === 'drop') continue;
    ids.add(event.id);
    const old = keys.get(event.key);
    if (old && old.last.position.index > event.position.index) throw new Error(`${event.id} is late`);
    const key: Key = event.op === 'update' && old ? old : { last: event, elements: [], members: new Map() };
    key.last = event;
    keys.set(event.key, key);
    for (const { before, after } of event.op === 'delete' ? [] : (event.members ?? [])) {
      const { index, field, member } = (after ?? before) as Fields;
      if (event.type === 'list')
        key.elements.splice(Number(index), before ? 1 : 0, ...(after ? [after.element] : []));
      else if (after === null) key.members.delete(String(field ?? member));
      else key.members.set(String(field ?? member), after);
    }
  }
  const live = [...keys].filter(([, { last }]) => last.op !== 'delete');
  return Object.fromEntries(
    live.map(([name, key]) => [
      name,
      { type: key.last.type, expiry: String(key.last.expires_at_ms ?? -1), value: contentOfKey(key) },
    ]),
  );
}

function contentOfKey({ last, elements, members }: Key): unknown {
  const names = [...members.keys()].sort();
  const all = (field: string) => names.map((name) => String(members.get(name)?.[field] ?? -1));
  if (last.type === 'list') return elements;
  if (last.type === 'set') return names;
  if (last.type === 'hash') return [names, all('value'), all('expires_at_ms')];
  if (last.type !== 'zset') return last.after;
  const scores = all('score').map(Number);
  const pairs = names.map((name, at) => [name, scores[at]] as const);
  return pairs.sort(([, one], [, other]) => one - other).flat();
}
