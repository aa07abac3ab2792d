/**
 * Finds what Redis holds and the copy cannot. The comparison would miss these things, because it reads both sides only with the
 * commands that both have.
 */

import { counted } from '../../../base/counted.ts';
import { OTHER_PROJECTION } from '../../../kinds/rdb/read_module.ts';
import { printable } from '../../../protocol/arguments.ts';
import { type Exporting, itemsOf, type ReadReply } from '../../../protocol/kind_exchange.ts';
import { MODULE_SETTINGS } from '../../../protocol/redis_version.ts';
import { bulkOf, notWhole } from '../record.ts';
import type { RedisSource } from './redis_source.ts';
import type { RedisPlace } from './redis_url.ts';

const USERS_NAMED = 100;

/**
 * What lies outside the copied databases.
 * @param info The text of INFO EVERYTHING; null if Redis refuses it.
 */
export function omissionsOfServer(info: string | null, copied: readonly number[]): string[] {
  if (info === null)
    return ['other databases, functions and search indexes, if there are any: Redis refuses INFO'];
  return [...info.matchAll(/^db(\d+):keys=(\d+)/gm)]
    .filter(([, number]) => !copied.includes(Number(number)))
    .map(([, number, keys]) => `database ${number}, with ${counted(Number(keys), 'key')}`);
}

/** Says which users, settings and cached scripts stay behind. They are no data, so they do not change the exit code. */
export async function setupOf(source: RedisSource, { access }: RedisPlace): Promise<string> {
  const info = source.info ?? '';
  // A user for the copy alone may not list the others, and Redis would log the attempt.
  const [listed] = access.user === undefined ? await source.masterLinks[0].send([['ACL', 'USERS']]) : [];
  const names =
    listed?.type === 'array'
      ? itemsOf(listed).map((name) => `'${printable(bulkOf(name) ?? Buffer.alloc(0))}'`)
      : [];
  const users =
    names.length === 0
      ? 'users'
      : `users (${names.slice(0, USERS_NAMED).join(', ')}${names.length > USERS_NAMED ? ', ...' : ''})`;
  const policy = /^maxmemory_policy:(?!noeviction)(\S+)/m.exec(info)?.[1];
  const hasModules = access.user === undefined && /^module:name=(bf|timeseries),/m.test(info);
  const changed = [
    ...(policy === undefined ? [] : [`maxmemory-policy ${policy}`]),
    ...(hasModules ? await changedModuleSettings(source) : []),
  ];
  const settings = changed.length === 0 ? 'settings' : `settings (such as ${changed.join(', ')})`;
  const scripts = Number(/^number_of_cached_scripts:(\d+)/m.exec(info)?.[1] ?? 0);
  const cached =
    scripts === 0
      ? ''
      : `. Clients must load its ${counted(scripts, 'cached script')} here, as after a restart of Redis`;
  return `Redis' ${users}, passwords and ${settings} are not copied: set up those that you need${cached}`;
}

/** These decide what a write gets that creates a filter or a series, and here they are fixed. */
async function changedModuleSettings(source: RedisSource): Promise<string[]> {
  const [reply] = await source.masterLinks[0].send([['CONFIG', 'GET', ...Object.keys(MODULE_SETTINGS)]]);
  const texts =
    reply.type === 'array' ? itemsOf(reply).map((item) => printable(bulkOf(item) ?? Buffer.alloc(0))) : [];
  return Object.entries(MODULE_SETTINGS).flatMap(([name, ours]) => {
    const theirs = texts.includes(name) ? texts[texts.indexOf(name) + 1] : ours;
    return theirs === ours ? [] : `${name} ${theirs}`;
  });
}

/** Runs the export of a key in Redis, and adds a warning if its records leave out a projection. */
export function* withOmissions(key: Uint8Array, exporting: Exporting): Exporting {
  let isReduced = false;
  for (let next = exporting.next([]); next.done !== true;) {
    const step = next.value;
    let replies: readonly ReadReply[];
    try {
      replies = yield step;
    } catch (error) {
      next = exporting.throw(error);
      continue;
    }
    isReduced ||= 'records' in step && step.records.some(({ words }) => words[0] === 'VPROJECT');
    next = exporting.next(replies);
  }
  if (isReduced) yield { warning: notWhole(key, OTHER_PROJECTION) };
}

export function farExpiry(key: Uint8Array): string {
  return `the key '${printable(key)}' expires after the year 5138: in the copy it never does`;
}
