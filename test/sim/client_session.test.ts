import { describe, expect, it } from 'vitest';
import { History } from '../../sim/check/history.ts';
import { ClientSession, type OnceWrite } from '../../sim/database/world/clients/client_session.ts';

const IDLE_MS = 1000;
const US_PER_MS = 1000;

function write(session: ClientSession, atMs: number): OnceWrite {
  const operation = new History().invoke(1, '0/k', 'increment', '1', atMs * US_PER_MS);
  const once = session.number(operation, 0, ['INCR', 'k']);
  if (once === null) throw new Error('the session is open');
  return once;
}

describe('the session of a simulated client', () => {
  it('may expire after its idle time, and is then replaced', () => {
    const session = new ClientSession(IDLE_MS);
    session.onOpened('7', 0);
    const [first, second] = [write(session, 100), write(session, 100)];
    session.onUsed(first);
    expect(session.onGone(second, 1100 * US_PER_MS, 0)).toBeNull();
    expect(session.isOpen).toBe(false);
    session.onOpened('9', 1200 * US_PER_MS);
    expect(write(session, 1300).words.slice(0, 4)).toEqual(['SESSION', 'DO', '9', '1']);
    // A late error about the old session does not end the new one.
    expect(session.onGone(first, 1300 * US_PER_MS, 0)).toBeNull();
    expect(session.isOpen).toBe(true);
  });

  it('must not expire early by more than the clock skew', () => {
    for (const [skewMsMax, problem] of [
      [0, 'session 7 is gone 950 ms after it was used, and was to last 1000 ms'],
      [50, null],
      [null, null],
    ] as const) {
      const session = new ClientSession(IDLE_MS);
      session.onOpened('7', 0);
      session.onUsed(write(session, 100));
      expect(session.onGone(write(session, 1000), 1050 * US_PER_MS, skewMsMax)).toBe(problem);
    }
  });
});
