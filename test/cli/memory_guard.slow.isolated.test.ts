import { cachedDataVersionTag } from 'node:v8';
import { expect, it, onTestFinished } from 'vitest';
import { collectGarbage, spaceOutCollections } from '../../src/cli/heap.ts';
import { guardMemory } from '../../src/cli/memory_guard.ts';

it("changes V8's flags, and presses the clients, only while the process is near its budget", async () => {
  // The first collection and the start of a server change flags too. The tag includes a hash of them.
  collectGarbage();
  spaceOutCollections();
  const usual = cachedDataVersionTag();
  const clients = { isPressed: false };
  const state = () => ({ isUsual: cachedDataVersionTag() === usual, ...clients });
  let budgetBytes = 2 ** 20;
  onTestFinished(guardMemory(clients, () => ({ bytes: budgetBytes, apartBytes: 0 })));
  await expect.poll(state, { timeout: 20_000 }).toEqual({ isUsual: false, isPressed: true });
  budgetBytes = 2 ** 40;
  await expect.poll(state, { timeout: 20_000 }).toEqual({ isUsual: true, isPressed: false });
});
