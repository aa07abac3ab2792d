/** `envelopedb verify DIR`: reads all files of an archive or a stopped store, and reports any damage. */
import type { Damage, Verification } from '../tools/inspect/verify.ts';
import { verifyStore } from '../tools/inspect/verify_store.ts';
import { type Input, withInput } from './backup_input.ts';
import { describeKey } from './describe.ts';
import { Progress } from './progress.ts';
import { assertStore, offlineDisk } from './store_directory.ts';

/** Returns false if there is damage. */
export function runVerify(from: string): Promise<boolean> {
  return withInput(from, {}, verifyInput);
}

async function verifyInput({ directory, named }: Input): Promise<boolean> {
  assertStore(offlineDisk(), directory);
  const progress = new Progress(process.stderr);
  const found = await verifyStore(directory, {
    onProgress: ({ bytes, totalBytes }) => progress.show('checking', bytes, totalBytes),
  }).finally(() => progress.end());
  process.stdout.write(named(describeVerification(directory, found)));
  return found.damage.length === 0;
}

/** One line per damaged place, then a summary. */
export function describeVerification(directory: string, found: Verification): string {
  const lines = found.damage.map(describeDamage);
  for (const path of found.leftovers) lines.push(`${path}: not in use, the next start removes it`);
  for (const path of found.unknown) lines.push(`${path}: not a file of a store, not checked`);
  const { damage, tables, logRecords, bytes } = found;
  const extent = `${tables} tables, ${logRecords} records of the log, ${bytes} bytes`;
  const places = damage.length === 1 ? 'place' : 'places';
  const verdict = damage.length === 0 ? 'every checksum holds' : `${damage.length} damaged ${places}`;
  lines.push(`${directory}: ${verdict} (${extent})`);
  return `${lines.join('\n')}\n`;
}

function describeDamage({ path, offset, what, keys }: Damage): string {
  const range = keys === null ? '' : `; keys ${describeKey(keys.from)} to ${describeKey(keys.to)}`;
  return `${path}: offset ${offset}: ${what}${range}`;
}
