/** The toolchains of all drivers. `ENVELOPEDB_DRIVERS=go,rust` selects some. */
import { existsSync } from 'node:fs';
import { isUsable, type Toolchain } from './toolchain.ts';

const NAMES = ['typescript', 'python', 'go', 'rust'];

const TOOLCHAINS: readonly Toolchain[] = await Promise.all(
  NAMES.filter((name) => existsSync(new URL(`./${name}.ts`, import.meta.url))).map(
    async (name) => (await import(/* @vite-ignore */ `./${name}.ts`)).toolchain,
  ),
);

/**
 * Returns the selected toolchains that this machine can run.
 * @param selection Names separated by commas; all if absent or empty.
 */
export function usableToolchains(selection = process.env.ENVELOPEDB_DRIVERS): Toolchain[] {
  const selected = selection ? selection.split(',') : NAMES;
  const unknown = selected.find((name) => !NAMES.includes(name));
  if (unknown !== undefined)
    throw new Error(`there is no driver '${unknown}': choose from ${NAMES.join(', ')}`);
  return TOOLCHAINS.filter((toolchain) => selected.includes(toolchain.name) && isUsable(toolchain));
}
