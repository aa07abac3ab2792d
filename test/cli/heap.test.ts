import { cachedDataVersionTag, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it, onTestFinished } from 'vitest';
import { shrinkHeapUnderPressure } from '../../src/cli/heap.ts';

it("changes V8's flags only while clients really hold much memory", async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc');
  /** The tag includes a hash of the flags. */
  const tagAfterCollection = (): number => {
    collect();
    return cachedDataVersionTag();
  };
  const usual = cachedDataVersionTag();
  let heldBytes = 50;
  const clients = {
    bytes: heldBytes,
    bytesMax: 100,
    recount: (): number => {
      clients.bytes = heldBytes;
      return heldBytes;
    },
  };
  onTestFinished(shrinkHeapUnderPressure(clients));
  await expect.poll(tagAfterCollection, { timeout: 20_000 }).not.toBe(usual);
  heldBytes = 0;
  await expect.poll(tagAfterCollection, { timeout: 20_000 }).toBe(usual);
});
