/** The RESP3 forms of a script's result, on their way from the leader to the client. */
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import type { ScriptStore } from '../../src/kv/evaluation/evaluation.ts';
import type { Script } from '../../src/kv/requests/request.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { finish } from '../../src/kv/work.ts';
import { plainAnswer } from '../../src/protocol/answer.ts';
import { DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { writeReply } from '../../src/protocol/reply_writer.ts';
import { type InterpreterOptions, luaInterpreter } from '../../src/script/interpreter.ts';
import { runLua } from '../../src/script/lua.ts';
import { textOf } from '../../src/script/values.ts';
import '../../src/kinds/index.ts';

it('a node that does not know the forms gets the result as RESP2 shows it', () => {
  const interpret = luaInterpreter({ drawSeed: () => 1, limits: DEFAULT_LIMITS } as InterpreterOptions);
  const store = { spend: () => {} } as unknown as ScriptStore;
  const run = (source: string): Result => {
    const script: Script = {
      type: 'script',
      bucket: '',
      source: utf8(source),
      keys: [],
      args: [],
      mode: 'read',
      user: 'default',
    };
    return finish(interpret(script, store, 'in-place')).result;
  };
  expect(
    run(
      "return {1, {map = {a = {set = {b = true}}}}, {big_number = '12'}, {verbatim_string = {format = 'txt', string = 'c'}}}",
    ),
  ).toEqual(run("return {1, {'a', {'b'}}, '12', 'c'}"));
});

it('a verbatim string keeps bytes that are not UTF-8', () => {
  const source = utf8("return {verbatim_string = {format = 'txt', string = '\\255\\254'}}");
  const { result } = runLua({ action: 'run', source, keys: [], args: [], seed: 1 }, () =>
    expect.unreachable(),
  );
  expect(textOf(writeReply(plainAnswer(result), 2))).toBe('$2\r\n\xff\xfe\r\n');
  expect(textOf(writeReply(plainAnswer(result), 3))).toBe('=6\r\ntxt:\xff\xfe\r\n');
});
