import { expect, it } from 'vitest';
import { reasonOf } from '../../src/client/error_reason.ts';
import { failure } from '../../src/kv/requests/result.ts';

it.each(['wrong-shard', 'locked', 'session-unproven'] as const)(
  'knows without error codes that %s may be retried',
  (reason) => {
    const result = failure(reason);
    expect(result.type === 'error' && reasonOf(`ERR ${result.message}`)).toBe('unavailable');
  },
);
