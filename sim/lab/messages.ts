/**
 * Requests and answers as JSON, so that a protocol in a lab needs no framing of its own. Each request has its own connection, so
 * requests can overtake each other. A request is one line, and so is its answer: JSON, nothing, or `!` and the reason for a refusal.
 */
import { concatBytes, fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Clock } from '../../src/io/clock.ts';
import type { Network } from '../../src/io/network.ts';
import { NoAnswer, outcomeOfError, RefusedByMachine } from './errors.ts';
import { strictJson } from './json.ts';
import type { LabEnvironment } from './lab.ts';

const PORT = 7;
const LINE_END = 0x0a;
const TIMEOUT_MS = 1000;

/** Sends a request, and reports its answer once, or null if the connection has ended. Returns how to give up. */
export type Exchange = (
  machine: string,
  request: string,
  onAnswer: (line: string | null) => void,
) => () => void;

export function exchangeOver(network: Network): Exchange {
  return (machine, request, onAnswer) => {
    const end = (line: string | null): void => {
      connection.destroy();
      onAnswer(line);
    };
    const handler = { onData: lineReader(end), onEnd: () => end(null), onClose: () => end(null) };
    const connection = network.connect({ host: machine, port: PORT }, handler);
    connection.write(utf8(`${request}\n`));
    return () => connection.destroy();
  };
}

export function ask<Answer>(
  { exchange, clock }: { readonly exchange: Exchange; readonly clock: Clock },
  machine: string,
  message: unknown,
  timeoutMs = TIMEOUT_MS,
): Promise<Answer> {
  const request = strictJson('a message', message);
  // Made here, so that its stack shows the caller.
  const noAnswer = new NoAnswer(`no answer from ${machine}`);
  return new Promise((resolve, reject) => {
    const timer = clock.after(timeoutMs, () => {
      giveUp();
      reject(noAnswer);
    });
    const giveUp = exchange(machine, request, (line) => {
      timer.cancel();
      if (line === null) reject(noAnswer);
      else if (line.startsWith('!')) reject(new RefusedByMachine(JSON.parse(line.slice(1))));
      else resolve(line === '' ? (undefined as Answer) : JSON.parse(line));
    });
  });
}

/** @param onBug Takes the errors of the handler that faults do not explain. */
export function serve<Message>(
  { network, name }: LabEnvironment,
  handler: (message: Message) => unknown,
  onBug: (error: unknown) => void,
): void {
  const answerTo = async (line: string): Promise<string | null> => {
    try {
      const answer = await handler(JSON.parse(line));
      return answer === undefined ? '' : strictJson('an answer', answer);
    } catch (error) {
      const outcome = outcomeOfError(error);
      if (outcome === null) onBug(error);
      return outcome === 'fail' ? `!${JSON.stringify((error as Error).message)}` : null;
    }
  };
  network.listen(
    { host: name, port: PORT },
    (connection) => {
      const onLine = async (line: string): Promise<void> => {
        const answer = await answerTo(line);
        if (answer !== null) connection.write(utf8(`${answer}\n`));
        connection.close();
      };
      connection.handler = { onData: lineReader(onLine), onEnd: () => connection.close(), onClose() {} };
    },
    () => onBug(new Error('serve was called twice on this machine')),
  );
}

/** Collects the pieces of the connection's one line. */
function lineReader(onLine: (line: string) => unknown): (bytes: Uint8Array) => void {
  const pieces: Uint8Array[] = [];
  return (bytes) => {
    pieces.push(bytes);
    if (bytes.at(-1) === LINE_END) onLine(fromUtf8(concatBytes(pieces)).slice(0, -1));
  };
}
