/** `envelopedb cli`: sends the command in its arguments, or typed or piped lines, to a node and prints the replies. */

import { once } from 'node:events';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { Address } from '../../../base/address.ts';
import { toError } from '../../../base/errors.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import type { AccessOptions } from '../../../client/seams.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { formatterOf } from '../../../display/command_formats.ts';
import { escapeText } from '../../../display/escape.ts';
import { rawReply } from '../../../display/format_reply.ts';
import { splitLine } from '../../../display/split_line.ts';
import { keywordOf, type Words } from '../../../display/words.ts';
import { History } from './history.ts';
import { pipedLines } from './piped_lines.ts';
import { Session } from './session.ts';

export interface CliOptions {
  readonly address: Address;
  readonly access: AccessOptions;
  readonly bucket: string;
  /** Empty: commands come from standard input. */
  readonly command: readonly string[];
}

/** The width of a terminal that reports no size. */
const COLUMNS = 80;

export async function runCli({ address, access, bucket, command }: CliOptions): Promise<void> {
  const session = new Session(address, access, warn, bucket);
  const words = command.map(utf8);
  if (keywordOf(words[0]) !== 'HELP') await session.connect();
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') warn(error.message);
    process.exit(1);
  });
  try {
    if (words.length > 0) await runOnce(session, words);
    else await (process.stdin.isTTY ? runTyped(session) : runPiped(session));
  } finally {
    session.disconnect();
  }
}

async function runOnce(session: Session, words: Words): Promise<void> {
  const fail = (why: string): void => {
    warn(why);
    process.exitCode = 1;
  };
  await runWords(session, words, fail).catch((error) => fail(toError(error).message));
  if (session.isQueueing)
    fail('the transaction was discarded; pipe in MULTI, its commands and EXEC together');
}

async function runTyped(session: Session): Promise<void> {
  const path = process.env.ENVELOPEDB_HISTORY ?? join(homedir(), '.envelopedb_history');
  const fail = (why: string): void => warn(`(error) ${why}`);
  const { typedLines } = await import('./typed_lines.ts');
  warn('Tab completes, HELP lists the commands, Ctrl-D leaves.');
  for await (const line of typedLines(session, new History(path, warn))) {
    const next = await runLine(session, line, fail).catch((error) => fail(toError(error).message));
    if (next === 'quit') return;
  }
}

/** Continues after an error reply, but stops at a command that got no reply. */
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
  return await runWords(session, split.value, fail);
}

async function runWords(
  session: Session,
  words: Words,
  fail: (why: string) => void,
): Promise<'continue' | 'quit'> {
  const { isTTY, columns } = process.stdout;
  const width = columns || COLUMNS;
  const verb = keywordOf(words[0]);
  const show = async (reply: ClientReply): Promise<void> => {
    if (reply.type === 'error') fail(reply.text);
    else
      await print(
        isTTY ? `${formatterOf(words, session.queued)(reply, width).join('\n')}\n` : rawReply(reply),
      );
  };
  if (verb === 'QUIT' || verb === 'EXIT') return 'quit';
  if (verb === 'HELP') {
    // Only help and completion need the command table, which takes far longer to load than all else here.
    const { help, overview } = await import('./help.ts');
    const topic = keywordOf(words[1]);
    const lines = topic === '' && isTTY ? overview(width) : help(topic);
    if (lines === null) fail(`unknown command '${topic}'; HELP lists them all`);
    else await print(`${lines.join('\n')}\n`);
  } else if (session.listensTo(words)) {
    if (isTTY) warn('Listening; Ctrl-C stops.');
    for await (const reply of session.listen(words)) await show(reply);
  } else if (words.length > 0) await show(await session.send(words));
  return 'continue';
}

async function print(data: string | Uint8Array): Promise<void> {
  if (!process.stdout.write(data)) await once(process.stdout, 'drain');
}

function warn(text: string): void {
  process.stderr.write(`${escapeText(text)}\n`);
}
