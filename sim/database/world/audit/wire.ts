/** What the connections of the audited workload share. */

import type { Network } from '../../../../src/io/network.ts';
import type { SimRandom } from '../../../env/random.ts';
import { type Reply, replyOf } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import type { Dialect } from '../clients/dialect.ts';
import { LineClient } from '../clients/line_client.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';

const ANSWER_MS = 5000;
const PLAIN_PERMILLE = 800;
const BYTE_ORDER_MARK = '\xef\xbb\xbf';

/** RESP, with one character for each byte. */
export function encode(commands: readonly Words[]): string {
  const bulk = (word: string): string => `$${word.length}\r\n${word}\r\n`;
  return commands.map((words) => `*${words.length}\r\n${words.map(bulk).join('')}`).join('');
}

/**
 * One of the equivalent ways to send the command: in any letter case, with blanks and empty lines, or after a byte order mark.
 */
export function spell([verb, ...args]: Words, dialect: Dialect, random: SimRandom): string {
  const isPlain = random.chance(PLAIN_PERMILLE);
  const name = isPlain ? verb : random.pick([verb.toLowerCase(), verb[0] + verb.slice(1).toLowerCase()]);
  const before = isPlain
    ? ''
    : random.pick(['', BYTE_ORDER_MARK, dialect === 'text' ? '\n\r\n  ' : '*0\r\n']);
  if (dialect === 'resp') return before + encode([[name, ...args]]);
  // Blanks before the last word may belong to a value.
  const blanks = isPlain || args.length < 2 ? '' : '  ';
  return `${before}${[name + blanks, ...args].join(' ')}${isPlain ? '\r\n' : '\n'}`;
}

/** The machines that a client would know of, whether they are up or not. */
export function knownMachines(world: WorldState): Machine[] {
  return world.machines.filter(({ id }) => world.members.isWanted(id));
}

/** Sends the commands on a new connection. `done` gets the replies, if all of them come. */
export function send(
  network: Network,
  host: string,
  commands: readonly Words[],
  done: (replies: Reply[]) => void,
): LineClient {
  const line = new LineClient(network, host, encode(commands));
  line.onData = () => {
    if (line.answers.length < commands.length) return;
    line.leave();
    line.isClosed = true;
    done(line.answers.map(replyOf));
  };
  return line;
}

/** Runs the world until the replies are there. It returns none if they do not come in time. */
export function askNow(world: WorldState, host: string, ...commands: Words[]): Reply[] {
  let replies: Reply[] = [];
  const line = send(world.attachOutside('asker'), host, commands, (all) => {
    replies = all;
  });
  advanceUntil(world, ANSWER_MS, () => line.isClosed);
  line.leave();
  return replies;
}

/** Runs the world until the condition holds. Returns false if it does not hold in time. */
export function advanceUntil(world: WorldState, limitMs: number, isThere: () => boolean): boolean {
  for (let ms = 0; ms < limitMs && !world.failed && !isThere(); ms += 2) world.advance(2);
  return isThere();
}
