import type { Lab } from '../../../sim/index.ts';

/** One machine that counts. With `early` it answers before the count is durable. */
export function counterLab(answers: 'durable' | 'early' = 'durable'): Lab<{ type: string }> {
  return {
    machines: 1,
    clients: 2,
    stormMs: 2000,
    calmMs: 500,
    faults: { crashEveryMs: 400, stallEveryMs: 300, clientCrashEveryMs: 1000, syncMsMax: 60 },
    startMachine({ serve, save, load }) {
      let count = load<number>() ?? 0;
      serve(async () => {
        const next = ++count;
        const saved = save(next);
        if (answers === 'durable') await saved;
        return next;
      });
    },
    draw: () => ({ type: 'add' }),
    perform: (op, { ask }) => ask('machine1', op),
    model: { initial: 0, step: (count) => [Number(count) + 1, Number(count) + 1] },
  };
}

// biome-ignore lint/style/noDefaultExport: the file of a lab has one
export default () => counterLab('early');
