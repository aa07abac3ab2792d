/** Keeps a scene's keys apart from those that the oracle reads at the end. */

import type { Check } from './scene.ts';

/** The check gets a new connection, which uses this bucket. The bucket is dropped afterwards. */
export function inOwnBucket(check: Check, bucket = 'own'): Check {
  return (first) => {
    const t = first.as(`owner@${first.line.entrance.node || 'proxy'}`);
    t.expect('OK', ['USE', bucket]);
    check(t);
    t.expect('OK', ['DROP', 'BUCKET', bucket]);
  };
}

export function inScratchDatabase(check: Check): Check {
  return (first) => check(first.aside());
}
