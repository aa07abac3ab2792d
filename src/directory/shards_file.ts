/** The file `shards.json`, which a backup of a running cluster has if that cluster has shards. */
import { CorruptionError } from '../base/errors.ts';
import { fromUtf8, utf8 } from '../codec/bytes.ts';
import type { Disk } from '../io/disk.ts';
import { SHARDS_FILE } from './paths.ts';

export interface ShardsFile {
  /** Differs between any two backups. */
  readonly id: string;
  /** The shards' settings that name no node. A restore passes on all fields. */
  readonly settings: { readonly replicas: number };
}

export function encodeShardsFile(file: ShardsFile): Uint8Array {
  return utf8(`${JSON.stringify(file)}\n`);
}

/** Returns null if the directory has none. @throws CorruptionError, DiskError */
export function readShardsFile(disk: Disk, directory: string): ShardsFile | null {
  const path = `${directory}/${SHARDS_FILE}`;
  if (!disk.exists(path)) return null;
  const file = disk.open(path);
  try {
    const found = JSON.parse(file.size === 0 ? '' : fromUtf8(file.view(0, file.size)));
    if (typeof found?.id === 'string' && Number.isSafeInteger(found.settings?.replicas)) return found;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  } finally {
    file.close();
  }
  throw new CorruptionError(path, 0, "it does not hold a backup's id and the shards' settings as JSON");
}
