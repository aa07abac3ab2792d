/** Runs a command of many keys as one command for each key, so that an evaluation can yield in between. The result is the same. */
import { answerTooLong } from './point_reads.ts';
import { ANSWER_BYTES_MAX, ITEM_BYTES, type Point, type Result } from './request.ts';
import { answerBytes } from './run.ts';
import type { Work } from './work.ts';

type Apply = (point: Point) => Work<Result>;
type Of<Type extends Point['type']> = Extract<Point, { readonly type: Type }>;

export function keyByKey(point: Point, apply: Apply): Work<Result> {
  if (!('keys' in point) || point.keys.length <= 1) return apply(point);
  switch (point.type) {
    case 'delete':
    case 'exists':
      return count(point, apply);
    case 'get-many':
    case 'revisions':
      return list(point, apply);
    case 'set-many':
      return setMany(point, apply);
  }
}

function* count(point: Of<'delete' | 'exists'>, apply: Apply): Work<Result> {
  let count = 0;
  for (const key of point.keys) {
    const result = yield* apply({ ...point, keys: [key] });
    if (result.type !== 'count') return result;
    count += result.count;
  }
  return { type: 'count', count };
}

function* list(point: Of<'get-many' | 'revisions'>, apply: Apply): Work<Result> {
  const items: Result[] = [];
  let bytes = 0;
  for (const key of point.keys) {
    const result = yield* apply({ ...point, keys: [key] });
    if (result.type !== 'list') return result;
    bytes += answerBytes(result) - ITEM_BYTES;
    if (bytes > ANSWER_BYTES_MAX) return answerTooLong();
    items.push(...result.items);
  }
  return { type: 'list', items };
}

function* setMany({ bucket, keys, values, condition }: Of<'set-many'>, apply: Apply): Work<Result> {
  for (const key of condition === 'all-absent' ? keys : []) {
    const found = yield* apply({ type: 'exists', bucket, keys: [key] });
    if (found.type !== 'count') return found;
    if (found.count > 0) return { type: 'count', count: 0 };
  }
  for (const [at, key] of keys.entries()) yield* apply({ type: 'set', bucket, key, value: values[at] });
  return condition === 'all-absent' ? { type: 'count', count: 1 } : { type: 'ok' };
}
