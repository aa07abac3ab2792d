/**
 * Turns an event into the Redis commands that apply it to a copy of its bucket.
 *
 * The commands of lists and streams are not safe to repeat, and no event is safe after a later one of its key. So a copy should
 * store the last id of each shard in the same transaction as the commands, and skip the events up to it.
 */

import { assert } from '../../base/assert.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { KINDS } from '../../kinds/index.ts';
import { JSON_TYPE } from '../../kinds/json/document_type.ts';
import type { Words } from '../../protocol/kind_exchange.ts';
import type { KeyEvent } from './event.ts';

/**
 * @param deadline Gives the Unix time to send for the expiry of a key or field. A copy that lags may let a collection expire
 * that a later event changes. It must put the expiries off, or fetch such a key anew.
 */
export function commandsOf(event: KeyEvent, deadline = (atMs: number): number => atMs): Words[] {
  const { id, op, key, type, members, before, after, expiresBeforeMs, expiresAtMs } = event;
  if (op === 'delete') return [['DEL', key]];
  const isNew = op !== 'update';
  const expiry = expiresAtMs === null ? null : String(deadline(expiresAtMs));
  // The copy may have let the old value expire.
  const mayLack = isNew || expiresBeforeMs !== null;
  const isWritten = after !== null && (mayLack || before === null || !equalBytes(before, after));
  if (isWritten && type !== JSON_TYPE)
    return [['SET', key, after, ...(expiry === null ? [] : ['PXAT', expiry])]];
  let commands: Words[] = isNew ? [['DEL', key]] : [];
  if (isWritten) commands.push(['JSON.SET', key, '$', after]);
  else if (members.length > 0) {
    const changes = KINDS.find((kind) => kind.value?.name === type && kind.changes !== undefined)?.changes;
    assert(changes !== undefined, 'a kind applies its own changes', { type });
    commands = commands.concat(changes.commands({ id, key, members, isNew, deadline }));
  }
  if (event.continues) return commands;
  // Even an expiry that stays is set again: the copy may have lost it with its last member, before the next one came.
  if (expiry !== null) commands.push(['PEXPIREAT', key, expiry]);
  else if (!isNew && expiresBeforeMs !== null) commands.push(['PERSIST', key]);
  return commands;
}
