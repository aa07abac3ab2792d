/**
 * Logs the defects that `base/defects.ts` has contained. A client may repeat its request without end, so each place in the code
 * gets one line a minute. An error's message may quote a key or a value, so the line has only its class and its stack.
 */
import type { DefectReporter } from '../base/defects.ts';
import type { Clock } from './clock.ts';
import type { Logger } from './logger.ts';

const QUIET_MS = 60_000;

export function defectLog(logger: Logger, clock: Pick<Clock, 'monotonicMs'>): DefectReporter {
  const places = new Map<string, { quietUntilMs: number; unlogged: number }>();
  return (error, stage) => {
    const frames = framesOf(error);
    // The first frame of an assertion is always the same.
    const key = frames.slice(0, 2).join();
    const place = places.getOrInsertComputed(key, () => ({
      quietUntilMs: Number.NEGATIVE_INFINITY,
      unlogged: 0,
    }));
    place.unlogged++;
    if (clock.monotonicMs() < place.quietUntilMs) return;
    logger.log('error', 'defect-contained', {
      stage,
      error: nameOf(error),
      times: place.unlogged,
      stack: frames.join('\n'),
    });
    place.quietUntilMs = clock.monotonicMs() + QUIET_MS;
    place.unlogged = 0;
  };
}

/** The message comes first in a stack, and may itself have lines that look like frames. */
function framesOf({ stack = '', message }: Error): string[] {
  const start = stack.indexOf(message);
  const rest = start < 0 ? stack : stack.slice(start + message.length);
  return rest.match(/(?<=\n +)at .*/g) ?? [];
}

/** An assertion's words are ours, but its details are not. One from a thread has lost its class. */
function nameOf(error: Error): string {
  const code = 'code' in error ? error.code : null;
  if (code === 'ASSERTION') return error.message.replace(/ \{.*/s, '');
  return typeof code === 'string' ? `${error.name} ${code}` : error.name;
}
