/**
 * Sends the commands of **explorers**, which the scenarios of earlier versions list. Their placeholders get fixed values, and
 * their answers are not checked.
 */
import type { WorldState } from '../state.ts';
import type { Sent } from './client_request.ts';
import { format } from './dialect.ts';
import { LineClient } from './line_client.ts';

export function replayExplorers(world: WorldState): { stop(): void } {
  const { clients, explorers = 0 } = world.options;
  const lines = new Map<string, LineClient>();
  for (let id = 1; id <= explorers; id++) {
    const network = world.attachOutside(`explorer${id}`);
    const resolve = (word: string): string =>
      word === '<main>' || word === '<side>' ? `e${id}.${word.slice(1, -1)}` : word.replace(/^<.*>$/, '1');
    for (const { atUs, node, requests } of world.batchesOf<Sent>(clients + id) ?? []) {
      world.scheduler.at(atUs, () => {
        const name = `${id} ${node}`;
        if (lines.get(name)?.isClosed !== false)
          lines.set(name, new LineClient(network, world.machine(node).host, `USE ${resolve('<main>')}\r\n`));
        for (const { as, words } of requests) lines.get(name)?.send(format(words.map(resolve), as));
      });
    }
  }
  return {
    stop() {
      for (const line of lines.values()) line.leave();
    },
  };
}
