/** The toolchains of all drivers. `ENVELOPEDB_DRIVERS=go,rust` selects some. */
import { toolchain as go } from './go.ts';
import { toolchain as python } from './python.ts';
import { toolchain as rust } from './rust.ts';
import { isUsable, type Toolchain } from './toolchain.ts';
import { toolchain as typescript } from './typescript.ts';

const TOOLCHAINS: readonly Toolchain[] = [typescript, python, go, rust];
const NAMES: readonly string[] = TOOLCHAINS.map(({ name }) => name);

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
