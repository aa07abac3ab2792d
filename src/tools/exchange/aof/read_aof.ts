/** Reads one append-only file: perhaps an RDB file first, and then commands. Lines that begin with `#` hold timestamps. */

import { MORE, RdbError, type Reading } from '../../../kinds/rdb/rdb_input.ts';
import { HEADER_BYTES, isRdb, type RdbPart } from '../../../kinds/rdb/read_rdb.ts';
import { withWholeHead } from '../decode_input.ts';
import { readCommand, readLine, type StreamCommand } from '../follow/read_commands.ts';
import { upper } from '../follow/translate.ts';
import { RdbFileInput } from '../rdb/long_strings.ts';

export type AofPart =
  | RdbPart
  | ({ readonly type: 'appended'; readonly database: number; readonly verb: string } & StreamCommand)
  /** The file ends within a command or a transaction, of which nothing was yielded. */
  | { readonly type: 'torn'; readonly bytes: number };

/** @throws RdbError that names the offset */
export async function* readAof(chunks: AsyncIterable<Buffer>): AsyncGenerator<AofPart> {
  const source = withWholeHead(chunks, HEADER_BYTES);
  const head: Buffer = (await source.next()).value;
  const input = new RdbFileInput();
  input.push(head);
  /** Where the file may end. Null within its RDB part. */
  let wholeBytes = null as number | null;
  function* parts(): Reading<void, AofPart> {
    if (isRdb(head)) yield* input.parts();
    const queued: AofPart[] = [];
    for (let [database, isInMulti] = [0, false]; ;) {
      if (!isInMulti) {
        yield* queued.splice(0);
        wholeBytes = input.offset;
      }
      const line = yield* readLine(input);
      if (line.startsWith('#')) continue;
      const command = yield* readCommand(input, line);
      const verb = upper(command.words[0]);
      if (verb === 'MULTI' || verb === 'EXEC') isInMulti = verb === 'MULTI';
      else if (verb !== 'SELECT') queued.push({ type: 'appended', database, verb, ...command });
      else if (/^\d+$/.test(String(command.words[1]))) database = Number(String(command.words[1]));
      else throw new RdbError('SELECT names no database');
    }
  }
  try {
    for (const part of parts()) {
      if (part !== MORE) {
        yield part;
        continue;
      }
      const next = await source.next();
      if (next.done === true) break;
      input.push(next.value);
    }
    if (wholeBytes === null) throw new RdbError('it ends too early');
    if (input.offset > wholeBytes) yield { type: 'torn', bytes: input.offset - wholeBytes };
  } catch (error) {
    throw error instanceof RdbError
      ? new RdbError(`unreadable at byte ${input.offset}: ${error.message}`)
      : error;
  }
}
