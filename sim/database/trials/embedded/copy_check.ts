/**
 * Checks a copy of a store as the worst power loss would leave it now (see `docs/embedding.md` and `docs/formats.md`). It must
 * be complete, pass `verify`, list exactly its files, open with the copied state, and accept writes.
 */
import { crc32 } from '../../../../src/codec/crc32.ts';
import { Engine } from '../../../../src/embedded/engine.ts';
import { userKeyOf, userRange } from '../../../../src/kv/records/key_space.ts';
import { decodeStored } from '../../../../src/kv/records/stored_value.ts';
import { SimRandom } from '../../../env/random.ts';
import { bytesOf, expectEqual, NEVER, type Stored, textOf } from '../storage/ordered_model.ts';
import { StoreMachine } from '../storage/store_machine.ts';
import { checkVerify } from './file_checks.ts';

const LIST = 'BACKUP';
const NAMES = /^(BACKUP|log\/\d{6,}\.log|tables\/(table-\d+|manifest-\d+|CURRENT))$/;

export type State = ReadonlyMap<string, Stored>;

/** The optional fields are figures that the copy reported. */
export interface ExpectedCopy {
  readonly path: string;
  readonly contents: State;
  readonly hasList: boolean;
  readonly tables?: number;
  readonly revision?: number;
  /** The bytes copied, not counting hard-linked tables, the manifest and the backup's file list. */
  readonly copiedBytes?: number;
  readonly isLinked?: boolean;
}

/** Returns what is wrong with the copy, or null. The machine's own disk is not changed. */
export function problemOfCopy(original: StoreMachine, expected: ExpectedCopy): string | null {
  const machine = new StoreMachine(new SimRandom('survivor'), original);
  machine.guarded(() => checkFiles(machine, expected));
  const options = { directory: expected.path, bufferedMs: 20, store: { memtableBytes: 1 << 16 } };
  const engine = machine.mustOpen<Engine>((seams, done) => Engine.open({ ...seams, ...options }, done));
  let isWritten = false;
  machine.guarded(() => {
    if (engine === null) return;
    expectEqual(
      'its contents',
      [...stateOf(engine)],
      [...expected.contents].sort(([a], [b]) => (a < b ? -1 : 1)),
    );
    if (expected.revision !== undefined)
      expectEqual('its revision', engine.store.appliedIndex, expected.revision);
    engine.write(
      { type: 'set', bucket: 'b', key: bytesOf('new'), value: bytesOf('new') },
      'sync',
      ({ ok }) => {
        isWritten = ok;
      },
    );
  });
  machine.waitFor('a write', () => isWritten);
  machine.process.crash();
  return machine.failure === null ? null : `${expected.path} after a power loss: ${machine.failure}`;
}

/** Identifies a value by its first bytes and its length. The store's checksums cover the rest. */
export function summaryOf(value: Uint8Array): string {
  return `${textOf(value.subarray(0, 64))} ${value.length}`;
}

export function stateOf(engine: Engine): State {
  const state = new Map<string, Stored>();
  const iterator = engine.iterator(userRange, null);
  while (iterator.next()) {
    const value = summaryOf(decodeStored(iterator.value()).value);
    state.set(textOf(userKeyOf(iterator.key()).key), { value, expiresAtMs: NEVER });
  }
  iterator.close();
  return state;
}

function checkFiles(
  machine: StoreMachine,
  { path, hasList, tables, copiedBytes, isLinked }: ExpectedCopy,
): void {
  const { disk } = machine;
  const names = disk
    .files()
    .flatMap((file) => (file.startsWith(`${path}/`) ? [file.slice(path.length + 1)] : []))
    .sort();
  if (names.length === 0) throw new Error('it is missing');
  expectEqual(
    'files that no store needs',
    names.filter((name) => !NAMES.test(name)),
    [],
  );
  expectEqual('it has a list of its files', names.includes(LIST), hasList);
  if (hasList) {
    // Built from the documented format, without the production writer.
    const rows = names
      .filter((name) => name !== LIST)
      .map((name) => {
        const bytes = disk.readRaw(`${path}/${name}`);
        return `${checksumOf(bytes)} ${bytes.length} ${name}\n`;
      });
    const text = `envelopedb backup 1\n${rows.join('')}`;
    expectEqual(
      'its list',
      textOf(disk.readRaw(`${path}/${LIST}`)),
      `${text}end ${checksumOf(bytesOf(text))}\n`,
    );
  }
  const counted = names.filter(
    (name) => name.endsWith('.log') || (isLinked !== true && name.includes('table-')),
  );
  const bytes = counted.reduce((sum, name) => sum + disk.sizeOf(`${path}/${name}`), 0);
  expectEqual('its reported size', copiedBytes ?? bytes, bytes);
  const verified = checkVerify(machine, path);
  expectEqual('its leftover files', verified.leftovers, []);
  expectEqual('its reported tables', tables ?? verified.tables, verified.tables);
}

function checksumOf(bytes: Uint8Array): string {
  return crc32(bytes).toString(16).padStart(8, '0');
}
