import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import type { Connection, Network } from '../../../src/io/network.ts';
import { SimClock } from '../../env/clock.ts';
import { SimProcess } from '../../env/process.ts';
import type { WorldState } from './state.ts';

const COMMAND_PATIENCE_MS = 2000;

export class Operator {
  readonly #world: WorldState;
  readonly #network: Network;
  readonly #clock: SimClock;
  readonly #unanswered = new Set<Connection>();

  constructor(world: WorldState) {
    const process = new SimProcess('operator', world.scheduler);
    this.#world = world;
    this.#network = world.network.attach(process, 'operator');
    this.#clock = new SimClock(world.scheduler, process, { offsetMs: 0, driftPpm: 0 });
  }

  get isWaiting(): boolean {
    return this.#unanswered.size > 0;
  }

  send(node: number, text: string, onAnswer = this.#expectSimple(text)): void {
    let answer = '';
    const connection = this.#network.connect(this.#world.addresses[node - 1], {
      onOpen: () => {
        connection.write(utf8(`${text}\r\n`));
      },
      onData: (bytes) => {
        answer += fromUtf8(bytes);
        if (!isCompleteReply(answer)) return;
        end();
        onAnswer(answer);
      },
      onClose: () => {},
    });
    const end = (): void => {
      this.#unanswered.delete(connection);
      connection.destroy();
    };
    this.#unanswered.add(connection);
    this.#clock.after(COMMAND_PATIENCE_MS, end);
  }

  #expectSimple(text: string): (answer: string) => void {
    return (answer) => {
      if (!(text.includes('PROMOTE') ? /^[:-]/ : /^[+-]/).test(answer))
        this.#world.fail('wrong answer', `${text} was answered ${JSON.stringify(answer)}`);
    };
  }
}

/** True if the reply is complete. A bulk string states its length; every other reply is one line. */
function isCompleteReply(answer: string): boolean {
  const [, length] = /^\$(\d+)\r\n/.exec(answer) ?? [];
  return length === undefined
    ? answer.endsWith('\n')
    : answer.length >= `$${length}\r\n\r\n`.length + Number(length);
}
