/** The file `peer-keys`, which `server/peers/keyring.ts` keeps: one frame (`codec/frame.ts`) of JSON. */
import { CorruptionError } from '../base/errors.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import { FrameReader } from '../codec/frame.ts';
import type { Disk } from '../io/disk.ts';
import type { NodeId } from '../raft/message.ts';

export const KEYRING_FILE = 'peer-keys';

export interface Notes {
  /** The secret that the founders of a restored cluster share, or null. */
  readonly seed: string | null;
  /** What this node shows to each member, by its id. */
  readonly vouchers: Readonly<Record<NodeId, readonly string[]>>;
  /** The revision of the users since which clients need a login, or 0. Null until a leader has confirmed the users. */
  readonly loginRevision: number | null;
}

export interface Stored extends Notes {
  readonly privateKey: string;
  readonly keys: readonly (readonly [NodeId, string])[];
}

/** Returns null if the file is missing. @throws CorruptionError, DiskError */
export function readKeyring({
  disk,
  directory,
}: {
  readonly disk: Disk;
  readonly directory: string;
}): Stored | null {
  const path = `${directory}/${KEYRING_FILE}`;
  if (!disk.exists(path)) return null;
  const file = disk.open(path);
  try {
    const frames = new FrameReader(file.size);
    frames.push(file.view(0, file.size).slice());
    const body = frames.next();
    // A lost sector reads as zeros, and those are a valid empty frame.
    if (body !== null && body.length > 0) return JSON.parse(fromUtf8(body));
  } catch (error) {
    if ((error as { code?: string }).code !== 'FRAME') throw error;
  } finally {
    file.close();
  }
  throw new CorruptionError(path, 0, 'the keys of the members are not intact');
}
