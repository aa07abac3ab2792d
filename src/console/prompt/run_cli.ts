/** `envelopedb cli`: sends typed or piped lines to a node, one at a time, and prints the replies. */
import { once } from 'node:events';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { Address } from '../../base/address.ts';
import { toError } from '../../base/errors.ts';
import type { AccessOptions } from '../../client/seams.ts';
import { escapeText } from '../escape.ts';
import { formatReply, rawReply } from './format_reply.ts';
import { History } from './history.ts';
import { pipedLines } from './piped_lines.ts';
import { keywordOf, Session } from './session.ts';
import { splitLine } from './split_line.ts';
import { help } from './suggestions.ts';
import { typedLines } from './typed_lines.ts';

export async function runCli(address: Address, access: AccessOptions): Promise<void> {
  const session = new Session(address, access, warn);
  await session.connect();
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') warn(error.message);
    process.exit(1);
  });
  try {
    await (process.stdin.isTTY ? runTyped(session) : runPiped(session));
  } finally {
    session.disconnect();
  }
}

async function runTyped(session: Session): Promise<void> {
  const path = process.env.ENVELOPEDB_HISTORY ?? join(homedir(), '.envelopedb_history');
  const fail = (why: string): void => warn(`(error) ${why}`);
  warn('Tab completes, HELP lists the commands, Ctrl-D leaves.');
  for await (const line of typedLines(session, new History(path, warn))) {
    const next = await runLine(session, line, fail).catch((error) => fail(toError(error).message));
    if (next === 'quit') return;
  }
}

/** Goes on after an error reply, but stops at a command that got no answer. */
async function runPiped(session: Session): Promise<void> {
  let number = 0;
  const fail = (why: string): void => {
    warn(`line ${number}: ${why}`);
    process.exitCode = 1;
  };
  for await (const line of pipedLines(process.stdin)) {
    number++;
    const next = await runLine(session, line, fail).catch((error) =>
      fail(`${toError(error).message}; stopped`),
    );
    if (next !== 'continue') break;
  }
  if (session.isQueueing) fail('the input ends after MULTI without EXEC; the transaction was discarded');
}

async function runLine(
  session: Session,
  line: Uint8Array,
  fail: (why: string) => void,
): Promise<'continue' | 'quit'> {
  const split = splitLine(line);
  if (!split.ok) {
    session.onInvalidLine();
    fail(split.why);
    return 'continue';
  }
  const words = split.value;
  const verb = keywordOf(words[0]);
  if (verb === 'QUIT' || verb === 'EXIT') return 'quit';
  if (verb === 'HELP') {
    const lines = help(keywordOf(words[1]));
    if (lines === null) fail(`unknown command '${keywordOf(words[1])}'; HELP lists them all`);
    else await print(`${lines.join('\n')}\n`);
  } else if (words.length > 0) {
    const reply = await session.send(words);
    if (reply.type === 'error') fail(reply.text);
    else await print(process.stdout.isTTY ? `${formatReply(reply, verb).join('\n')}\n` : rawReply(reply));
  }
  return 'continue';
}

async function print(data: string | Uint8Array): Promise<void> {
  if (!process.stdout.write(data)) await once(process.stdout, 'drain');
}

function warn(text: string): void {
  process.stderr.write(`${escapeText(text)}\n`);
}
