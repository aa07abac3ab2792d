/** The RESP3 forms of a script's result, on their way from the leader to the client. */
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { plainAnswer } from '../../src/protocol/answer.ts';
import { writeReply } from '../../src/protocol/reply_writer.ts';
import { runLua } from '../../src/script/lua.ts';
import { textOf } from '../../src/script/values.ts';
import '../../src/kinds/index.ts';

it('a verbatim string keeps bytes that are not UTF-8', () => {
  const source = utf8("return {verbatim_string = {format = 'txt', string = '\\255\\254'}}");
  const { result } = runLua({ action: 'run', source, keys: [], args: [], seed: 1 }, () =>
    expect.unreachable(),
  );
  expect(textOf(writeReply(plainAnswer(result), 2))).toBe('$2\r\n\xff\xfe\r\n');
  expect(textOf(writeReply(plainAnswer(result), 3))).toBe('=6\r\ntxt:\xff\xfe\r\n');
});
