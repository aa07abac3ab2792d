import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { PendingMap } from '../../src/base/pending_map.ts';

it('a pending map holds what a Map holds, in the same order', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.boolean(), fc.nat(5))), (steps) => {
      const [pending, model] = [new PendingMap<object>(), new Map<number, object>()];
      for (const [at, [isSet, id]] of steps.entries()) {
        if (isSet) for (const map of [pending, model]) map.set(id, { at });
        else expect(pending.delete(id)).toBe(model.delete(id));
        expect([...pending]).toEqual([...model]);
        expect([pending.size, pending.get(id), pending.oldest]).toEqual([
          model.size,
          model.get(id),
          [...model.values()][0],
        ]);
      }
    }),
  );
});

it('a loop skips a value that is deleted meanwhile', () => {
  const pending = new PendingMap<string[]>();
  const ids = ['a', 'b', 'c'].map((name) => pending.add([name]));
  const seen: string[] = [];
  for (const [name] of pending.values()) {
    seen.push(name);
    pending.delete(ids[1]);
  }
  expect(seen).toEqual(['a', 'c']);
});
