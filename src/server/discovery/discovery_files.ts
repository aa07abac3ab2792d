/**
 * The files of discovery. While a node is not a member, `.discovery.json` holds what it must remember through a crash. Discovery
 * ends by writing `founder.json` or `identity.json` (see `cli/identity.ts`), and then removing that record. Its name begins with a
 * dot, because a restore needs a directory that looks empty.
 */
import { EnvelopeError, toError } from '../../base/errors.ts';
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { DIRECTORIES, INCOMPLETE, isSystemEntry } from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import { replaceFile } from '../../io/replace_file.ts';
import type { Steps } from '../../io/steps.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { NodeId } from '../../raft/message.ts';
import { CHARTER, type Charter } from '../options/charter.ts';

export const RECORD_FILE = '.discovery.json';
export const IDENTITY_FILE = 'identity.json';
export const FOUNDER_FILE = 'founder.json';

export interface DiscoveryRecord {
  readonly identity: number;
  /** Set while this founder restores its backup. */
  readonly charter: Charter | null;
  /** The members of a cluster that this node has seen. If there are any, it never again answers that it is empty. */
  readonly seen: readonly string[];
  /** The data of this identity is to be deleted: that of a removed member, or of an unfinished restore. */
  readonly discards: number | null;
}

export class DiscoveryFiles {
  readonly #disk: Disk;
  readonly #directory: string;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /** Any trace of a member counts. If the rest is missing, the node refuses to start and says so. */
  get hasData(): boolean {
    const isFilled = (name: string): boolean =>
      this.#has(name) && !this.#disk.list(`${this.#directory}/${name}`).every(isSystemEntry);
    return (
      [FOUNDER_FILE, 'vote-a', 'vote-b', INCOMPLETE].some((name) => this.#has(name)) ||
      DIRECTORIES.some(isFilled) ||
      // An interrupted `--join` leaves an identity without an id.
      this.#read(IDENTITY_FILE, ({ node }) => node !== 0) === true
    );
  }

  /** The identity of the data in the directory, or null. */
  get identity(): number | null {
    const decode = ({ identity }: Record<string, unknown>): number => field.decodeNumber(identity);
    return this.#read(IDENTITY_FILE, decode) ?? this.#read(FOUNDER_FILE, decode);
  }

  readRecord(): DiscoveryRecord | null {
    return this.#read(RECORD_FILE, ({ identity, charter, seen, discards }) => ({
      identity: field.decodeNumber(identity),
      charter: field.nullable(CHARTER).decode(charter),
      seen: field.list(field.text).decode(seen),
      discards: field.numberOrNull.decode(discards),
    }));
  }

  *writeRecord(record: DiscoveryRecord): Steps<void> {
    yield* this.#write(RECORD_FILE, { ...record, charter: record.charter && CHARTER.encode(record.charter) });
  }

  *removeRecord(): Steps<void> {
    if (!this.#has(RECORD_FILE)) return;
    this.#disk.remove(`${this.#directory}/${RECORD_FILE}`);
    yield (done) => this.#disk.syncDirectory(this.#directory, done);
  }

  /** For a founder that starts empty. Its first configuration comes from `--peers`. */
  *writeFounder(identity: number, charter: Charter): Steps<void> {
    // An interrupted `--join` may have left this file, which would hide the founder's.
    if (this.#has(IDENTITY_FILE)) this.#disk.remove(`${this.#directory}/${IDENTITY_FILE}`);
    yield* this.#write(FOUNDER_FILE, { identity, charter: CHARTER.encode(charter) });
  }

  /** For a node that has joined, or that has its first configuration from a restore. */
  *writeMember(
    member: { readonly identity: number; readonly node: NodeId; readonly cluster: number },
    charter: Charter | null,
  ): Steps<void> {
    yield* this.#write(IDENTITY_FILE, { ...member, ...(charter && { charter: CHARTER.encode(charter) }) });
  }

  #has(name: string): boolean {
    return this.#disk.exists(`${this.#directory}/${name}`);
  }

  *#write(name: string, content: object): Steps<void> {
    const bytes = utf8(`${JSON.stringify(content)}\n`);
    yield (done) => replaceFile(this.#disk, this.#directory, name, bytes, done);
  }

  /** Returns null if the file is missing. @throws EnvelopeError `FORMAT`, DiskError */
  #read<T>(name: string, decode: (content: Record<string, unknown>) => T): T | null {
    if (!this.#has(name)) return null;
    const file = this.#disk.open(`${this.#directory}/${name}`);
    let bytes: Uint8Array;
    try {
      bytes = file.view(0, file.size).slice();
    } finally {
      file.close();
    }
    try {
      return decode(JSON.parse(fromUtf8(bytes)));
    } catch (error) {
      throw new EnvelopeError('FORMAT', `${file.path} is damaged: ${toError(error).message}`);
    }
  }
}
