/** Lets the tools' code talk to a simulated node. */
import { encodeCommand } from '../../src/client/command_connection.ts';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { requireSuccess } from '../../src/tools/exchange/bucket_link.ts';
import type { Link } from '../../src/tools/exchange/export_run.ts';
import type { TestClient } from '../server/rig.ts';

/** @param before Runs before each command. */
export function linkThrough(client: TestClient, before = (): void => {}): Link {
  const send: Link['send'] = async (commands) =>
    commands.map((words) => {
      before();
      const reader = new ReplyReader();
      reader.push(client.askForBytes(encodeCommand(words)));
      return reader.next() ?? { type: 'error', text: 'ERR no reply' };
    });
  return { send, ask: async (commands) => requireSuccess(await send(commands)) };
}
