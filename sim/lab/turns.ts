/**
 * Runs each step of a lab in a callback of Node's event loop. Only then does Node order ticks and promises as it
 * does in production, and report an unhandled rejection before the next step.
 *
 * Steps are queued in batches, since immediates that are queued together run with no other callback between them. So whatever
 * happens during a batch is the lab's doing.
 */
import timers from 'node:timers';
import { EventLoop, type Origin } from './runtime/event_loop.ts';

/** Taken before a test can fake it. */
const { setImmediate } = timers;
const BATCH_STEPS = 100;
/** They end each batch, and give ticks that throw the time to settle. */
const SPARE_TURNS = 20;

export class Turns {
  /** False while code runs that is not the lab's. */
  isInLab = true;
  readonly #onLabError: (error: unknown, origin: Origin) => void;
  #hasThrown = false;

  constructor(onLabError: (error: unknown, origin: Origin) => void) {
    this.#onLabError = onLabError;
  }

  /** @param step Returns whether it was the last one. */
  async run(step: () => boolean): Promise<void> {
    this.isInLab = false;
    let isDone = false;
    while (!isDone) {
      isDone = await this.#batch(step);
      await EventLoop.finishRealWork();
    }
  }

  #batch(step: () => boolean): Promise<boolean> {
    return new Promise((resolve, reject) => {
      let isDone = false;
      const restores: (() => void)[] = [];
      const turn = (left: number): void => {
        this.isInLab = true;
        // An exception has interrupted the ticks. Node runs the others after this callback.
        if (this.#hasThrown) this.#hasThrown = false;
        else if (left >= SPARE_TURNS && EventLoop.realWork.length === 0) {
          EventLoop.leave();
          try {
            isDone ||= step();
          } catch (error) {
            isDone = true;
            restores.push(() => reject(error));
          }
        }
      };
      setImmediate(() => {
        restores.push(
          takeOver('uncaughtException', (error) => this.#onException(error)),
          takeOver('unhandledRejection', (error, promise) =>
            this.#report(error, 'unhandledRejection', promise),
          ),
          takeOver('rejectionHandled', () => {}),
        );
      });
      for (let left = BATCH_STEPS + SPARE_TURNS - 1; left >= 0; left--) setImmediate(turn, left);
      setImmediate(() => {
        EventLoop.leave();
        this.isInLab = false;
        for (const restore of restores) restore();
        resolve(isDone);
      });
    });
  }

  #onException(error: unknown): void {
    this.#hasThrown = true;
    this.#report(error, 'uncaughtException');
    // Node now sets an immediate of its own.
    this.isInLab = false;
  }

  #report(error: unknown, origin: Origin, promise?: Promise<unknown>): void {
    if (EventLoop.current === null) this.#onLabError(error, origin);
    else EventLoop.current.events.onUncaught(error, origin, promise);
  }
}

/** Returns a function that restores the other listeners, such as a test runner's. */
function takeOver(event: string, listener: (error: unknown, promise: Promise<unknown>) => void): () => void {
  const emitter: NodeJS.EventEmitter = process;
  const others = emitter.rawListeners(event) as (() => void)[];
  emitter.removeAllListeners(event).on(event, listener);
  return () => {
    emitter.off(event, listener);
    for (const other of others) emitter.on(event, other);
  };
}
