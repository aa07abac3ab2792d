import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Queue } from '../../src/base/queue.ts';
import { runs } from '../long.ts';

describe('the queue', () => {
  it('returns items oldest first under any sequence of calls', async () => {
    const call = fc.oneof(
      { weight: 6, arbitrary: fc.constant('push' as const) },
      { weight: 4, arbitrary: fc.constant('shift' as const) },
      { weight: 2, arbitrary: fc.constant('unshift' as const) },
      { weight: 1, arbitrary: fc.oneof(fc.nat(100), fc.constant('clear' as const)) },
    );
    await fc.assert(
      fc.property(fc.array(call, { maxLength: 200, size: 'max' }), (calls) => {
        const queue = new Queue<number>();
        let model: number[] = [];
        calls.forEach((action, i) => {
          if (action === 'push') {
            queue.push(i);
            model.push(i);
          } else if (action === 'unshift') {
            queue.unshift(i);
            model.unshift(i);
          } else if (action === 'shift') {
            expect(queue.shift()).toBe(model.shift() ?? null);
          } else if (action === 'clear') {
            queue.clear();
            model = [];
          } else {
            const size = Math.min(action, model.length);
            queue.truncate(size);
            model = model.slice(0, size);
          }
          expect([queue.size, queue.first]).toEqual([model.length, model[0] ?? null]);
          expect(queue.at(i % 7)).toBe(model[i % 7] ?? null);
        });
      }),
      { numRuns: runs(200) },
    );
  });
});
