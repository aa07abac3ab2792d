/**
 * The interface for running scripts that would block the event loop too long. Production uses
 * `threads/thread_lua_runner.ts`.
 */
import { finish, type Work } from '../kv/work.ts';
import type { Reply } from '../protocol/reply.ts';
import { type LuaEnding, type LuaJob, runLua } from './lua.ts';
import type { Call } from './running_script.ts';

export interface LuaRunner {
  /** @param call Executes `redis.call`. An error from it ends the script and propagates. */
  run(job: LuaJob, call: Call<Work<Reply>>): Work<LuaEnding>;
}

const STEPS_PER_WAIT = 1000;

/** Runs the script at once, and then waits for about as long as a thread would have taken. It is deterministic. */
export const SAME_THREAD: LuaRunner = {
  *run(job, call) {
    const ending = runLua(job, (words, purpose) => finish(call(words, purpose)));
    for (let steps = 0; steps <= ending.steps; steps += STEPS_PER_WAIT) yield 'wait';
    return ending;
  },
};
