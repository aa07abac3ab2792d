import { expect, it } from 'vitest';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Ask } from '../../src/display/replies.ts';
import { splitLine } from '../../src/display/split_line.ts';
import { deleteKey, editKey } from '../../src/tools/console/top/key_changes.ts';
import type { Ui } from '../../src/tools/console/top/screen.ts';
import { readValue, ValuePane } from '../../src/tools/console/top/value_pane.ts';
import { command } from '../redis/transcript.ts';
import { ServerRig } from '../server/rig.ts';

it('the console can add to a vector set and show it, but its key editor refuses to change the set', async () => {
  const rig = new ServerRig(1);
  const client = rig.connect(rig.leader());
  const ask: Ask = async (...parts) => {
    const words = parts.map((part) => `\`${typeof part === 'string' ? part : fromUtf8(part)}\``);
    const reader = new ReplyReader();
    reader.push(utf8(client.askUntilAnswered(command(words.join(' ')))));
    const reply = reader.next() ?? expect.fail('no reply');
    if (reply.type === 'error') throw new Error(reply.text);
    return reply;
  };
  const typed = splitLine(utf8('VADD s VALUES 2 1 0 a SETATTR {"t": "x y"}'));
  await ask('HELLO', '3');
  expect(typed.ok && (await ask(...typed.value))).toEqual({ type: 'integer', value: 1 });
  const pane = new ValuePane(utf8('s'));
  const value = (await readValue(ask, pane.key, 'preview')) ?? expect.fail('no value');
  pane.show(value);
  expect(JSON.stringify(pane.render({ width: 60, height: 20 }))).toMatch(
    /vector set, no expiry.*vector-dim: 2/,
  );
  for (const change of [editKey, deleteKey])
    await expect(
      change({ ask, bucket: 'default', key: pane.key, value }, {} as Ui, () => {}),
    ).rejects.toThrow('use envelopedb cli');
});
