/**
 * The interface for running scripts that would block the event loop too long. Production uses
 * `threads/thread_lua_runner.ts`.
 */
import type { Work } from '../kv/work.ts';
import type { Reply } from '../protocol/reply.ts';
import { type LuaEnding, type LuaJob, runLua } from './lua.ts';
import type { Call } from './running_script.ts';

export interface LuaRunner {
  /** @param call Executes `redis.call`. An error from it ends the script and propagates. */
  run(job: LuaJob, call: Call<Work<Reply>>): Work<LuaEnding>;
}

const STEPS_PER_WAIT = 1000;

/** Ends a run of the script, because one of its commands waits for another node. */
class CommandWaits {
  readonly work: Work<Reply>;

  constructor(work: Work<Reply>) {
    this.work = work;
  }
}

/**
 * Runs the script at once, and then waits for about as long as a thread would have taken. It is deterministic. Lua cannot pause
 * here, so after a command that waits, the script starts again and gets the same replies up to that one.
 */
export const SAME_THREAD: LuaRunner = {
  *run(job, call) {
    const replies: Reply[] = [];
    for (;;) {
      let next = 0;
      try {
        const ending = runLua(job, (words, purpose) => {
          if (next === replies.length) replies.push(finishUnlessWaiting(call(words, purpose)));
          return replies[next++];
        });
        for (let steps = 0; steps <= ending.steps; steps += STEPS_PER_WAIT) yield 'wait';
        return ending;
      } catch (error) {
        if (!(error instanceof CommandWaits)) throw error;
        replies.push(yield* error.work);
      }
    }
  },
};

/** @throws CommandWaits */
function finishUnlessWaiting(work: Work<Reply>): Reply {
  for (let next = work.next(); ; next = work.next()) {
    if (next.done === true) return next.value;
    if (next.value === 'wait') throw new CommandWaits(work);
  }
}
