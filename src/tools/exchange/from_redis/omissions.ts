/**
 * Finds what Redis holds and the copy cannot. The comparison would miss these things, because it reads both sides only with the
 * commands that both have.
 */

import { counted } from '../../../base/counted.ts';
import { isDenied } from '../../../client/error_reason.ts';
import { OTHER_PROJECTION } from '../../../kinds/rdb/read_module.ts';
import { LASTING_MEMBERS } from '../../../kinds/rdb/read_value.ts';
import { printable } from '../../../protocol/arguments.ts';
import { type Exporting, integerOf, itemsOf, type ReadReply } from '../../../protocol/kind_exchange.ts';
import { MODULE_SETTINGS } from '../../../protocol/redis_version.ts';
import { bulkOf, notWhole } from '../record.ts';
import type { RedisSource } from './redis_source.ts';
import type { RedisPlace } from './redis_url.ts';

const USERS_NAMED = 100;
const SETS_TOGETHER = 100;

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

/** Warns of the sets among the keys that have members with an expiry, as from Redis 8.12. The comparison does not see that. */
export async function warnOfExpiringMembers(
  source: RedisSource,
  keys: readonly Buffer[],
  warn: (message: string, key: Buffer) => void,
): Promise<void> {
  const info = source.info ?? '';
  const [, major, minor] = (/^redis_version:(\d+)\.(\d+)/m.exec(info) ?? []).map(Number);
  const mayHaveAny = (major > 8 || (major === 8 && minor >= 12)) && /\bsubexpiry=[1-9]/.test(info);
  if (!mayHaveAny || keys.length === 0) return;
  const types = await source.ask(keys.map((key) => ['TYPE', key]));
  let scans = keys
    .filter((_key, at) => types[at].type === 'simple' && types[at].text === 'set')
    .map((key) => ({ key, cursor: '0' }));
  while (scans.length > 0) {
    const some = scans.slice(0, SETS_TOGETHER);
    const pages = await source.send(some.map(({ key, cursor }) => ['SSCAN', key, cursor, 'COUNT', '500']));
    // A key may have changed its type, and a page may be empty. Both give an error below.
    const found = pages.map((page) => (page.type === 'array' ? itemsOf(page) : null));
    const times = await source.send(
      some.map(({ key }, at) => {
        const members = found[at] === null ? [] : itemsOf(found[at][1]).flatMap((one) => bulkOf(one) ?? []);
        return ['SPEXPIRETIME', key, 'MEMBERS', String(members.length), ...members];
      }),
    );
    const unfinished = some.flatMap(({ key }, at) => {
      const reply = times[at];
      const cursor = found[at] === null ? '0' : String(bulkOf(found[at][0]));
      if (reply.type === 'error' && isDenied(reply.text))
        warn(notWhole(key, `its members may have expiries: ${reply.text}`), key);
      else if (reply.type === 'array' && itemsOf(reply).some((time) => integerOf(time) > 0))
        warn(notWhole(key, LASTING_MEMBERS), key);
      else if (cursor !== '0') return { key, cursor };
      return [];
    });
    scans = [...unfinished, ...scans.slice(some.length)];
  }
}
