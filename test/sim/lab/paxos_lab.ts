import type { Lab } from '../../../sim/index.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';

const MACHINES = ['machine1', 'machine2', 'machine3'];

interface Slot {
  promised: number;
  accepted?: { ballot: number; value: number };
}

/** Paxos for each slot, with acceptors that append to a log. With `early`, they answer before the sync has ended. */
export function paxosLab(answers: 'durable' | 'early'): Lab<{ slot: number; value: number }> {
  return {
    machines: 3,
    async startMachine({ serve, disk }) {
      const old = disk.exists('/log') ? disk.open('/log') : null;
      const whole = /^(?:[^\0\n]*\n)*/.exec(old ? fromUtf8(old.view(0, old.size)) : '')?.[0] ?? '';
      const slots = new Map<number, Slot>(
        whole.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)])),
      );
      const log = old ? disk.openAppend('/log', whole.length) : disk.create('/log');
      const settled = (start: (done: (error: Error | null) => void) => void) =>
        new Promise<void>((resolve, reject) => start((error) => (error ? reject(error) : resolve())));
      log.truncate(whole.length);
      await settled((done) => log.sync(done));
      await settled((done) => disk.syncDirectory('/', done));
      serve(async ({ slot, ballot, value }: { slot: number; ballot: number; value?: number }) => {
        const had = slots.get(slot) ?? { promised: 0 };
        if (ballot < had.promised) return null;
        const state = {
          ...had,
          promised: ballot,
          ...(value !== undefined && { accepted: { ballot, value } }),
        };
        slots.set(slot, state);
        log.append(utf8(`${JSON.stringify([slot, state])}\n`));
        if (answers === 'early') log.sync(() => {});
        else await settled((done) => log.sync(done));
        return state;
      });
    },
    draw: ({ client, count }) => ({ slot: count >> 1, value: 10 * count + client }),
    async perform({ slot, value }, { ask, giveUp }) {
      const askMajority = (message: object): Promise<Slot[]> => {
        const all = MACHINES.map(async (machine) => (await ask<Slot>(machine, message)) ?? giveUp('outbid'));
        return Promise.any(all.map((answer, at) => Promise.all([answer, all[(at + 1) % 3]])));
      };
      const accepted = (await askMajority({ slot, ballot: value })).flatMap(
        (promise) => promise.accepted ?? [],
      );
      const chosen = accepted.sort((one, other) => other.ballot - one.ballot)[0]?.value ?? value;
      await askMajority({ slot, ballot: value, value: chosen });
      return chosen;
    },
    recoveryMs: 0,
    check({ calls }) {
      const chosen = new Map<number, unknown>();
      for (const { op, result } of calls)
        if (result.type === 'ok' && chosen.getOrInsert(op.slot, result.value) !== result.value)
          return `slot ${op.slot} has chosen ${chosen.get(op.slot)} and ${result.value}`;
      return true;
    },
  };
}
