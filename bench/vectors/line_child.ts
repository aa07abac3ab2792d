/** A child process that answers in lines of JSON, and exits when its input ends. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

export interface LineChild {
  read<T>(): Promise<T>;
  ask<T>(effort: number): Promise<T>;
  close(): Promise<void>;
}

/** @param script A file in this folder. */
export function lineChild(program: string, script: string, args: readonly (string | number)[]): LineChild {
  const path = fileURLToPath(new URL(script, import.meta.url));
  const child = spawn(program, [path, ...args.map(String)], { stdio: ['pipe', 'pipe', 'inherit'] });
  const closed = once(child, 'close');
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  // Ignore write errors: if the child has died, `read` reports it.
  child.stdin.on('error', () => {});
  async function read<T>(): Promise<T> {
    const line = await lines.next();
    if (line.done) throw new Error(`${script} exited without an answer`);
    return JSON.parse(line.value);
  }
  return {
    read,
    ask(effort) {
      child.stdin.write(`${effort}\n`);
      return read();
    },
    async close() {
      child.stdin.end();
      await closed;
    },
  };
}
