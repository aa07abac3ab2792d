/**
 * Fake nodes for testing the client library. They append words to one value, within sessions. Each node has a mood, which
 * decides what happens to a command and its reply.
 */
import { concatBytes, fromUtf8, utf8 } from '../../../../src/codec/bytes.ts';
import type { Connection } from '../../../../src/io/network.ts';
import type { SimRandom } from '../../../env/random.ts';

/** How a fake node may behave. `ends ...` closes the connection at that point; `denies` refuses to open a session. */
export const MOODS = [
  'serves',
  'serves',
  'serves',
  'says nothing',
  'ends at once',
  'ends before',
  'ends after',
  'refuses',
  'does not know',
  'babbles',
  'denies',
] as const;
export type Mood = (typeof MOODS)[number];

/** These errors mean that the command did not run. */
const REFUSALS = [
  'ERR no leader',
  'ERR overloaded: later',
  'ERR the node is stopping',
  'ERR too many connections: 9',
];
const UNKNOWN = 'ERR unknown outcome: the leader has changed';
const DENIAL = 'ERR not allowed';
/** These bytes cannot begin a valid reply. */
export const BABBLE = [
  '?what\r\n',
  '$x\r\n',
  ':1x\r\n',
  '*-2\r\n',
  '*x\r\n',
  '$-7\r\n',
  '$1\r\naX\n',
  '$1\r\na\rX',
  '*1\r\n'.repeat(40),
];
const NO_ANSWER = null;

interface Session {
  /** The number of the session's last command. `answer` holds its reply. */
  number: number;
  answer: string;
}

/** The state that all fake nodes share. */
export class FakeCluster {
  readonly words: string[] = [];
  readonly sessions = new Map<number, Session>();
  /** The session in which each word was appended. */
  readonly sessionOf = new Map<string, number>();
  /** The number of the last session opened. */
  opened = 0;
  readonly #random: SimRandom;

  constructor(random: SimRandom) {
    this.#random = random;
  }

  /** Serves a connection. `moodOf` says how the node behaves for each command. */
  serve(connection: Connection, moodOf: () => Mood): void {
    let bytes: Uint8Array = new Uint8Array(0);
    connection.handler = {
      onData: (data) => {
        bytes = concatBytes([bytes, data]);
        for (let found = readCommand(bytes); found !== null; found = readCommand(bytes)) {
          bytes = bytes.subarray(found.end);
          this.#onCommand(connection, found.words, moodOf());
        }
      },
      onEnd: () => connection.close(),
      onClose: () => {},
    };
    if (moodOf() === 'ends at once') connection.close();
  }

  #onCommand(connection: Connection, words: readonly string[], mood: Mood): void {
    const answer = this.#answerIn(mood, words);
    if (answer !== NO_ANSWER) connection.write(utf8(answer));
    else if (mood !== 'says nothing')
      this.#random.pick([() => connection.close(), () => connection.destroy()])();
  }

  #answerIn(mood: Mood, words: readonly string[]): string | null {
    const random = this.#random;
    switch (mood) {
      case 'serves':
        return this.#execute(words);
      case 'refuses':
        return `-${random.pick(REFUSALS)}\r\n`;
      case 'does not know':
        if (random.chance(500)) this.#execute(words);
        return `-${UNKNOWN}\r\n`;
      case 'denies':
        return words[1] === 'OPEN' ? `-${DENIAL}\r\n` : this.#execute(words);
      case 'babbles':
        return random.pick(BABBLE);
      case 'ends after':
        this.#execute(words);
        return NO_ANSWER;
      case 'says nothing':
        if (random.chance(500)) this.#execute(words);
        return NO_ANSWER;
      default:
        return NO_ANSWER;
    }
  }

  #execute(words: readonly string[]): string {
    const [verb, what, id, number] = words;
    if (verb === 'APPEND') return this.#append(words);
    if (verb !== 'SESSION') return '-ERR unknown command\r\n';
    if (what === 'OPEN') {
      this.sessions.set(++this.opened, { number: 0, answer: '' });
      return `:${this.opened}\r\n`;
    }
    const session = this.sessions.get(Number(id));
    if (session === undefined) return `-ERR session ${id} is not open: it was closed, or has expired\r\n`;
    if (what === 'CLOSE') {
      this.sessions.delete(Number(id));
      return '+OK\r\n';
    }
    if (Number(number) > session.number) {
      session.answer = this.#execute(words.slice(4));
      session.number = Number(number);
      this.sessionOf.set(words[words.length - 1], Number(id));
    }
    return session.answer;
  }

  #append([, , word]: readonly string[]): string {
    if (word.startsWith('wrong')) return '-ERR not a word\r\n';
    this.words.push(word);
    return `:${this.words.length}\r\n`;
  }
}

/** Parses the first command, or returns null if more bytes are needed. */
function readCommand(bytes: Uint8Array): { readonly words: readonly string[]; readonly end: number } | null {
  let at = 0;
  const readLength = (sign: string): number | null => {
    const end = bytes.indexOf(10, at);
    if (end < 0) return null;
    const line = fromUtf8(bytes.subarray(at, end + 1));
    if (!/^.\d+\r\n$/.test(line) || line[0] !== sign)
      throw new Error(`a client sends ${JSON.stringify(line)}`);
    at = end + 1;
    return Number(line.slice(1));
  };
  const count = readLength('*');
  if (count === null) return null;
  const words: string[] = [];
  while (words.length < count) {
    const length = readLength('$');
    if (length === null || bytes.length < at + length + 2) return null;
    words.push(fromUtf8(bytes.subarray(at, at + length)));
    at += length + 2;
    if (bytes[at - 2] !== 13 || bytes[at - 1] !== 10)
      throw new Error(`${words.at(-1)} of a client does not end`);
  }
  return { words, end: at };
}
