/** The visitor's typed commands and their replies. A line is split and a reply shown as in `envelopedb cli`. */
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { escapeText } from '../../src/tools/console/escape.ts';
import { formatReply } from '../../src/tools/console/prompt/format_reply.ts';
import { splitLine } from '../../src/tools/console/prompt/split_line.ts';
import type { World } from '../world/world.ts';
import { Caller, type Ending } from './caller.ts';
import type { Checker } from './checker.ts';
import { refusalOf } from './command_effects.ts';
import { VISITOR } from './world_options.ts';

export interface Exchange {
  readonly atUs: number;
  readonly node: number;
  /** Null if the node sent something unasked. */
  readonly command: string | null;
  /** Null until the reply has come. */
  reply: string | null;
  isError: boolean;
}

const PATIENCE_MS = 3000;
const REPLY_COLUMNS = 80;
const REPLY_LINES_MAX = 100;
const REPLY_CHARACTERS_MAX = 4000;

export class Prompt {
  readonly exchanges: Exchange[] = [];
  readonly #world: World;
  readonly #caller: Caller;

  constructor(world: World, checker: Checker) {
    this.#world = world;
    const onPush = (node: number, reply: Ending): void => end(this.#begin(node, null), reply);
    this.#caller = new Caller({ world, checker, client: VISITOR, patienceMs: PATIENCE_MS, onPush });
  }

  /** True if every command has ended. */
  get isIdle(): boolean {
    return this.exchanges.every(({ reply }) => reply !== null);
  }

  type(node: number, line: string): void {
    const exchange = this.#begin(node, line);
    const refuse = (why: string): void => end(exchange, { type: 'error', text: why });
    const words = splitLine(utf8(line));
    if (!words.ok) refuse(words.why);
    else if (words.value.length === 0) refuse('there is no command');
    else {
      const refusal = refusalOf(words.value.map(fromUtf8));
      if (refusal !== null) refuse(refusal);
      else this.#caller.call(node, words.value, (ending) => end(exchange, ending));
    }
  }

  #begin(node: number, command: string | null): Exchange {
    const exchange = { atUs: this.#world.scheduler.nowUs, node, command, reply: null, isError: false };
    this.exchanges.push(exchange);
    return exchange;
  }
}

function end(exchange: Exchange, ending: Ending): void {
  exchange.isError = ['error', 'lost', 'unreachable'].includes(ending.type);
  exchange.reply = describe(ending);
}

function describe(ending: Ending): string {
  switch (ending.type) {
    case 'unreachable':
      return '(error) the node is not running';
    case 'lost':
      return '(error) no reply: the command may or may not take effect';
    default: {
      const text = ending.type === 'bulk' && ending.value !== null ? fromUtf8(ending.value) : '';
      // INFO and the like answer with lines of text.
      const lines = text.endsWith('\r\n')
        ? text.trimEnd().split('\r\n').map(escapeText)
        : formatReply(ending, REPLY_COLUMNS);
      const whole = lines.join('\n');
      const shown = whole.slice(0, REPLY_CHARACTERS_MAX).split('\n').slice(0, REPLY_LINES_MAX).join('\n');
      return shown === whole ? whole : `${shown}\n(cut short)`;
    }
  }
}
