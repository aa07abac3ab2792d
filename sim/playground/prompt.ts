/** The visitor's typed commands and their replies. A line is split and a reply shown as in `envelopedb cli`. */
import type { ClientReply } from '../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { escapeText } from '../../src/display/escape.ts';
import { formatReply } from '../../src/display/format_reply.ts';
import { splitLine } from '../../src/display/split_line.ts';
import type { World } from '../database/world/world.ts';
import { Caller, type Outcome } from './caller.ts';
import type { Checker } from './checker.ts';
import { effectsOf } from './command_effects.ts';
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
const START_POLL_MS = 5;
const REPLY_COLUMNS = 80;
const REPLY_LINES_MAX = 100;
const REPLY_CHARACTERS_MAX = 4000;
/** Enough for INFO, and for more characters than are shown. */
const FORMATTED_BYTES_MAX = 8 * REPLY_CHARACTERS_MAX;

export class Prompt {
  readonly exchanges: Exchange[] = [];
  readonly #world: World;
  readonly #caller: Caller;
  readonly #unsent: { readonly exchange: Exchange; readonly words: readonly Uint8Array[] }[] = [];

  constructor(world: World, checker: Checker) {
    this.#world = world;
    const onPush = (node: number, reply: Outcome): void => end(this.#begin(node, null), reply);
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
      const { refusal } = effectsOf(words.value);
      if (refusal !== null) refuse(refusal);
      else {
        this.#unsent.push({ exchange, words: words.value });
        if (this.#unsent.length === 1) this.#send();
      }
    }
  }

  /** Sends the commands in their order. A node that is starting does not listen yet, so its command waits. */
  #send(): void {
    for (; this.#unsent.length > 0; this.#unsent.shift()) {
      const { exchange, words } = this.#unsent[0];
      const { node, process } = this.#world.machine(exchange.node);
      const isPatient = this.#world.scheduler.nowUs < exchange.atUs + 1000 * PATIENCE_MS;
      if (process.alive && node === null && isPatient) {
        this.#world.scheduler.after(1000 * START_POLL_MS, () => this.#send());
        return;
      }
      this.#caller.call(exchange.node, words, (outcome) => end(exchange, outcome));
    }
  }

  #begin(node: number, command: string | null): Exchange {
    const exchange = { atUs: this.#world.scheduler.nowUs, node, command, reply: null, isError: false };
    this.exchanges.push(exchange);
    return exchange;
  }
}

function end(exchange: Exchange, outcome: Outcome): void {
  exchange.isError = ['error', 'lost', 'unreachable'].includes(outcome.type);
  exchange.reply = describe(outcome);
}

function describe(outcome: Outcome): string {
  switch (outcome.type) {
    case 'unreachable':
      return '(error) the node is not running';
    case 'lost':
      return '(error) no reply: the command may or may not take effect';
    default: {
      const reply = beginningOf(outcome, { bytes: FORMATTED_BYTES_MAX });
      const text = reply.type === 'bulk' && reply.value !== null ? fromUtf8(reply.value) : '';
      // INFO and the like answer with lines of text.
      const lines = text.endsWith('\r\n')
        ? text.trimEnd().split('\r\n').map(escapeText)
        : formatReply(reply, REPLY_COLUMNS);
      const whole = lines.join('\n');
      const shown = whole.slice(0, REPLY_CHARACTERS_MAX).split('\n').slice(0, REPLY_LINES_MAX).join('\n');
      return shown === whole ? whole : `${shown}\n(cut short)`;
    }
  }
}

/** Formatting megabytes would take seconds. Each item of an array costs a byte of the budget. */
function beginningOf(reply: ClientReply, budget: { bytes: number }): ClientReply {
  if (reply.type === 'bulk' && reply.value !== null) {
    const value = reply.value.subarray(0, budget.bytes);
    budget.bytes -= value.length;
    return { type: 'bulk', value };
  }
  if (reply.type !== 'array' || reply.items === null) return reply;
  const items: ClientReply[] = [];
  for (const item of reply.items.slice(0, REPLY_LINES_MAX + 1)) {
    if (budget.bytes-- <= 0) break;
    items.push(beginningOf(item, budget));
  }
  return { type: 'array', items };
}
