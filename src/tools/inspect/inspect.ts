/**
 * Lists the structures in a store file, without changing it. Damage is reported with its offset, and the listing continues
 * after it.
 *
 * The file's kind comes from its name, or else from its magic number. A renamed manifest cannot be read, because its
 * checksums depend on its number.
 */

import { CorruptionError, EnvelopeError } from '../../base/errors.ts';
import { LIST, SHARDS_FILE } from '../../directory/paths.ts';
import type { Disk, ReadFile } from '../../io/disk.ts';
import { readUint32 } from '../../lsm/bytes.ts';
import { KEYRING_FILE } from '../../replica/keyring_file.ts';
import { inspectSegment } from './inspect_segment.ts';
import {
  inspectCurrent,
  inspectDiverged,
  inspectIdentity,
  inspectJson,
  inspectKeyring,
  inspectList,
  inspectManifest,
  inspectSnapshot,
  inspectVotes,
} from './inspect_small.ts';
import { inspectTable } from './inspect_table.ts';
import type { InspectOptions, Item } from './item.ts';
import { damaged } from './item.ts';
import { readDespiteBadSectors, readWhole, withFile } from './read_around.ts';
import { openParts } from './table_parts.ts';

/** "ELSG" and "EHST" start a file; "ETBL" ends one. */
const SEGMENT_MAGIC = 0x47534c45;
const VOTE_MAGIC = 0x54534845;
const TABLE_MAGIC = 0x4c425445;

type Kind =
  | { readonly type: 'table' | 'segment'; readonly number: number | null }
  | { readonly type: 'manifest' | 'identity'; readonly number: number }
  | { readonly type: 'current' | 'votes' | 'snapshot' | 'odd' | 'list' | 'json' | 'keyring' };

/**
 * Yields items lazily, and reads a table block by block.
 * @throws EnvelopeError `USAGE` if this is not a store file, `LOG_FORMAT` if a later version wrote it; DiskError
 */
export function* inspect(disk: Disk, path: string, options: InspectOptions): Generator<Item> {
  const kind = kindOf(disk, path);
  if (kind.type === 'table') {
    const table = openParts(disk, path, kind.number, options.compressions);
    try {
      yield* inspectTable(table, options);
    } finally {
      table.close();
    }
    return;
  }
  const bytes = readWhole(disk, path);
  switch (kind.type) {
    case 'segment':
      return yield* inspectSegment(path, bytes, kind.number, options);
    case 'manifest':
      return yield* inspectManifest(path, bytes, kind.number);
    case 'current':
      return yield* untilDamage(inspectCurrent(path, bytes));
    case 'votes':
      return yield* untilDamage(inspectVotes(path, bytes));
    case 'identity':
      return yield* inspectIdentity(path, bytes, kind.number);
    case 'list':
      return yield* untilDamage(inspectList(path, bytes));
    case 'json':
      return yield* inspectJson(bytes);
    case 'keyring':
      return yield* untilDamage(
        inspectKeyring(disk, path.slice(0, -KEYRING_FILE.length - 1) || '.', bytes.length),
      );
    case 'odd':
      return yield* inspectDiverged(path, bytes);
    case 'snapshot':
      return yield* inspectSnapshot(path, bytes, options);
  }
}

/** Ends a listing with a damage item if its decoder throws. */
function* untilDamage(items: Generator<Item>): Generator<Item> {
  try {
    yield* items;
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    yield damaged(error);
  }
}

function kindOf(disk: Disk, path: string): Kind {
  const name = path.slice(path.lastIndexOf('/') + 1);
  return withFile(disk, path, (file) => kindByName(name) ?? kindByMagic(file));
}

function kindByName(name: string): Kind | null {
  const [, word, digits] = /^(table|manifest|identity)-(\d+)$/.exec(name) ?? [];
  if (word === 'table' || word === 'manifest' || word === 'identity')
    return { type: word, number: Number(digits) };
  const segment = /^(\d{6,})\.log$/.exec(name)?.[1];
  if (segment !== undefined) return { type: 'segment', number: Number(segment) };
  if (name === 'CURRENT' || name === 'CURRENT.new') return { type: 'current' };
  if (/^vote-[ab](\.new)?$/.test(name)) return { type: 'votes' };
  if (name === LIST) return { type: 'list' };
  if (['identity.json', 'founder.json', SHARDS_FILE].includes(name)) return { type: 'json' };
  if (name === KEYRING_FILE) return { type: 'keyring' };
  if (name === 'odd') return { type: 'odd' };
  return name === 'snapshot' || name === 'mend' ? { type: 'snapshot' } : null;
}

function kindByMagic(file: ReadFile): Kind {
  if (file.size >= 4) {
    const first = readUint32(readDespiteBadSectors(file, 0, 4), 0);
    if (first === SEGMENT_MAGIC) return { type: 'segment', number: null };
    if (first === VOTE_MAGIC) return { type: 'votes' };
    if (readUint32(readDespiteBadSectors(file, file.size - 4, 4), 0) === TABLE_MAGIC)
      return { type: 'table', number: null };
  }
  throw new EnvelopeError(
    'USAGE',
    `${file.path} is no file of a store: these are table-N, manifest-N, CURRENT, N.log, vote-a, vote-b, snapshot, mend, identity-N, peer-keys, odd, identity.json, founder.json and BACKUP`,
  );
}
