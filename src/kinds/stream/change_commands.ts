/** The commands that apply the changes of a stream (`changes.ts`). None sets the times of a consumer, since Redis has none. */

import { utf8 } from '../../codec/bytes.ts';
import { isInvalid } from '../../protocol/arguments.ts';
import { type ChangedMembers, lastOf, type MemberChange, wordOf } from '../../protocol/kind_changes.ts';
import type { Words } from '../../protocol/kind_exchange.ts';
import { adjacentId, idText, parseId } from './stream_id.ts';

export function commands({ key, members, isNew }: ChangedMembers): Words[] {
  const words = members.flatMap((change) => commandsOfChange(key, change));
  // No command only creates a stream. The counters then set the last id back.
  return isNew && members[0]?.part === 'counters'
    ? [['XADD', key, 'MAXLEN', '0', '0-1', '', ''], ...words]
    : words;
}

function commandsOfChange(key: Uint8Array, change: MemberChange): Words[] {
  const fields = lastOf(change);
  const word = (name: string): Words[number] => wordOf(fields[name]);
  const option = (option: string, name: string): Words => (name in fields ? [option, word(name)] : []);
  const isRemoved = change.after === null;
  switch (change.part) {
    case 'entry':
    case 'placeholder':
      if (!isRemoved) return [['XADD', key, word('id'), ...((fields.fields ?? ['', '']) as Words)]];
      return [
        'trimmed' in fields ? ['XTRIM', key, ...through(String(fields.id))] : ['XDEL', key, word('id')],
      ];
    case 'counters': {
      const counts = [
        ...option('ENTRIESADDED', 'entries_added'),
        ...option('MAXDELETEDID', 'max_deleted_id'),
      ];
      return [['XSETID', key, word('last_id'), ...counts]];
    }
    case 'group': {
      if (isRemoved) return [['XGROUP', 'DESTROY', key, word('group')]];
      const verb = change.before === null ? 'CREATE' : 'SETID';
      return [
        ['XGROUP', verb, key, word('group'), word('last_id'), ...option('ENTRIESREAD', 'entries_read')],
      ];
    }
    case 'consumer':
      if (change.before !== null && !isRemoved) return [];
      return [['XGROUP', isRemoved ? 'DELCONSUMER' : 'CREATECONSUMER', key, word('group'), word('consumer')]];
    case 'pending': {
      if (isRemoved) return [['XACK', key, word('group'), word('id')]];
      const counted = ['RETRYCOUNT', word('deliveries'), 'FORCE'];
      if (!('consumer' in fields))
        return [['XNACK', key, word('group'), 'FAIL', 'IDS', '1', word('id'), ...counted]];
      // XCLAIM would drop the id of a deleted entry.
      if ('entry' in fields) return [];
      const claim = ['XCLAIM', key, word('group'), word('consumer'), '0', word('id')];
      return [[...claim, 'TIME', word('delivered_at_ms'), ...counted, 'JUSTID']];
    }
    case 'retention':
      return [['XCFGSET', key, 'IDMP-DURATION', word('seconds'), 'IDMP-MAXSIZE', word('ids_max')]];
    case 'idempotency_id':
      // The copy forgets them by the same rules.
      return isRemoved ? [] : [['XIDMPRECORD', key, word('producer'), word('idempotency_id'), word('id')]];
    default:
      return [];
  }
}

/** The arguments with which XTRIM removes all entries up to this one. */
function through(id: string): Words {
  const parsed = parseId(utf8(id));
  const next = isInvalid(parsed) ? null : adjacentId(parsed, 1);
  return next === null ? ['MAXLEN', '0'] : ['MINID', idText(next)];
}
