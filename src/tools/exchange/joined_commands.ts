/** Joins the records of a collection's members into few commands. */

import { JOINED_BYTES_MAX, JOINED_WORDS_MAX } from '../../kinds/rdb/key_writes.ts';
import type { ExportRecord } from '../../protocol/kind_exchange.ts';
import { toBuffer } from './record.ts';

/** These commands take any number of members, so consecutive ones of a key can be joined. */
const JOINED_VERBS: readonly unknown[] = ['HSET', 'RPUSH', 'SADD', 'ZADD'];

/** The commands for records of one key. */
export function joinedCommands(records: readonly ExportRecord[]): Buffer[][] {
  const commands: Buffer[][] = [];
  let [verb, bytes]: [unknown, number] = [null, 0];
  for (const record of records) {
    const words = record.words.map(toBuffer);
    const added = words.reduce((sum, { length }) => sum + length, 0);
    const last = commands[commands.length - 1];
    const isJoinable = record.words[0] === verb && JOINED_VERBS.includes(verb);
    if (isJoinable && last.length < JOINED_WORDS_MAX && bytes + added <= JOINED_BYTES_MAX) {
      last.push(...words.slice(2));
      bytes += added;
    } else {
      commands.push(words);
      [verb, bytes] = [record.words[0], added];
    }
  }
  return commands;
}
