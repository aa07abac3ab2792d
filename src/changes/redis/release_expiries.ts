/** Sets back the expiries in some databases of a Redis that a stream of 2.0.0 has shifted: see `held_expiry.ts`. */
import type { ClientReply } from '../../client/reply_reader.ts';
import type { Steps } from '../../io/steps.ts';
import { itemsOf, type ReadReply } from '../../protocol/kind_exchange.ts';
import { releasesOfFields, releasesOfKeys } from '../../tools/exchange/follow/held_expiry.ts';
import { bulkOf } from '../../tools/exchange/record.ts';
import type { RedisLink } from './redis_link.ts';

const PAGE = ['COUNT', '1000'];
/** A Redis before 7.4 has no expiries of fields, and refuses NOVALUES. Valkey 8 takes that, and lacks HPEXPIRETIME. */
const NO_TIMED_FIELDS = /^ERR (syntax error|unknown command)/;

interface Page {
  readonly cursor: string;
  readonly names: readonly Buffer[];
}

/** @param onProgress Gets the number of keys that have been looked at. */
export function* releaseExpiries(
  link: RedisLink,
  databases: readonly number[],
  onProgress: (keys: number) => void,
): Steps<void> {
  let count = 0;
  for (const database of databases) {
    yield* link.ask([['SELECT', String(database)]]);
    let cursor = '0';
    do {
      const page = pageOf((yield* link.ask([['SCAN', cursor, ...PAGE]]))[0]);
      const keys = page.names;
      yield* link.ask(releasesOfKeys(keys, yield* link.ask(keys.map((key) => ['PEXPIRETIME', key]))));
      const types = yield* link.ask(keys.map((key) => ['TYPE', key]));
      yield* releaseFields(
        link,
        keys.filter((_key, at) => 'text' in types[at] && types[at].text === 'hash'),
      );
      count += keys.length;
      onProgress(count);
      ({ cursor } = page);
    } while (cursor !== '0');
  }
}

/** Scans the hashes side by side, so that small ones cost no round trips of their own. */
function* releaseFields(link: RedisLink, hashes: readonly Buffer[]): Steps<void> {
  for (let scans = hashes.map((key) => ({ key, cursor: '0' })); scans.length > 0;) {
    const replies = yield* link.send(
      scans.map(({ key, cursor }) => ['HSCAN', key, cursor, 'COUNT', '100', 'NOVALUES']),
    );
    const pages = scans.map(({ key }, at) => ({ key, ...fieldPageOf(link, replies[at]) }));
    const filled = pages.filter(({ names }) => names.length > 0);
    const expiries = yield* link.send(
      filled.map(({ key, names }) => ['HPEXPIRETIME', key, 'FIELDS', String(names.length), ...names]),
    );
    for (const reply of expiries) {
      if (reply.type !== 'error') continue;
      if (NO_TIMED_FIELDS.test(reply.text)) return;
      throw link.refusal(reply.text);
    }
    yield* link.ask(filled.flatMap(({ key, names }, at) => releasesOfFields(key, names, expiries[at])));
    scans = pages.filter(({ cursor }) => cursor !== '0');
  }
}

function fieldPageOf(link: RedisLink, reply: ClientReply): Page {
  if (reply.type !== 'error') return pageOf(reply);
  if (NO_TIMED_FIELDS.test(reply.text)) return { cursor: '0', names: [] };
  throw link.refusal(reply.text);
}

function pageOf(reply: ReadReply): Page {
  const [cursor, names] = itemsOf(reply);
  return { cursor: String(bulkOf(cursor)), names: itemsOf(names).flatMap((name) => bulkOf(name) ?? []) };
}
