/**
 * Keeps SIGINT and SIGTERM for `node`, `server` and `cluster` while the program is compiled, and hands them to
 * `src/cli/main.ts` afterwards.
 * @param {string | undefined} command The first argument of `envelopedb`.
 * @param {() => Promise<unknown>} load Imports `src/cli/main.ts`.
 */
export async function holdSignals(command, load) {
  const signals = ['node', 'server', 'cluster'].includes(command) ? ['SIGINT', 'SIGTERM'] : [];
  let held = null;
  const hold = (signal) => {
    held ??= signal;
  };
  for (const signal of signals) process.on(signal, hold);
  await load();
  for (const signal of signals) process.off(signal, hold);
  if (held !== null) process.emit(held, held);
}
