/** The console's prompt. The lines of one submission share a connection, which ends with them. */
import { toError } from '../../../base/errors.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { formatterOf } from '../../../display/command_formats.ts';
import { splitLine } from '../../../display/split_line.ts';
import { isExec, keywordOf, type Words } from '../../../display/words.ts';
import type { LocalClient } from './local_client.ts';
import type { PromptAnswer } from './views.ts';

/** For all lines together. Formatting more would hold up the node. */
export const PROMPT_REPLY_BYTES_MAX = 256 * 1024;
const LINES_MAX = 100;
const WIDTH = 100;
/** The lines after these depend on them. */
const SETS_STATE = /^(USE|SELECT|MULTI|WATCH)$/;

/** @param bucket The lines begin in this one. */
export async function runLines(client: LocalClient, text: string, bucket: string): Promise<PromptAnswer> {
  const refusal = (why: string): PromptAnswer => ({
    replies: [{ text: `Nothing was sent: ${why}`, isError: true }],
    bucket,
  });
  const commands = parseLines(text);
  if (typeof commands === 'string') return refusal(commands);
  // A user who has lost the right to its bucket must still be able to leave it.
  const leaves = commands.length > 0 && /^(USE|SELECT)$/.test(keywordOf(commands[0][0]));
  try {
    if (!leaves) await client.enter(bucket);
  } catch (error) {
    return refusal(toError(error).message);
  }
  const replies: PromptAnswer['replies'][number][] = [];
  let queued: Words[] = [];
  for (const words of commands) {
    let reply: ClientReply;
    try {
      reply = await client.send(...words);
    } catch (error) {
      const why = `${toError(error).message}. The command may have taken effect; no later line was sent.`;
      replies.push({ text: why, isError: true });
      break;
    }
    replies.push({
      text: formatterOf(words, queued)(reply, WIDTH).join('\n'),
      isError: reply.type === 'error',
    });
    if (reply.type === 'error' && words !== commands.at(-1) && SETS_STATE.test(keywordOf(words[0]))) {
      replies.push({ text: 'No later line was sent.', isError: true });
      break;
    }
    queued = reply.type === 'simple' && reply.text === 'QUEUED' ? [...queued, words] : [];
  }
  return { replies, bucket: leaves && replies[0].isError ? bucket : client.bucket() };
}

/** Returns the commands, or why none of them may be sent. */
function parseLines(text: string): Words[] | string {
  const lines = text.split(/\r?\n/).filter((line) => line.trim() !== '');
  if (lines.length > LINES_MAX) return `the prompt takes ${LINES_MAX} lines at a time`;
  const commands: Words[] = [];
  let isInTransaction = false;
  for (const line of lines) {
    const words = splitLine(utf8(line));
    if (!words.ok) return words.why;
    const verb = keywordOf(words.value[0]);
    if (/^(AUTH|HELLO|RESET)$/.test(verb))
      return `the prompt cannot run ${verb}; use "Log in" to change the user`;
    if (/^([PS]?(UN)?SUBSCRIBE|MONITOR)$/.test(verb))
      return `the prompt cannot run ${verb}; use envelopedb cli`;
    if (verb === 'MULTI' || verb === 'WATCH') isInTransaction = true;
    else if (verb === 'DISCARD' || isExec(words.value)) isInTransaction = false;
    commands.push(words.value);
  }
  // The next submission would run outside the transaction, while the user believes that it is queued.
  return isInTransaction
    ? 'send a transaction as a whole, up to its EXEC; Shift+Enter adds a line'
    : commands;
}
