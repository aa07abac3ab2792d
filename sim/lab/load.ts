/** Imports a lab's file. */
import { statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describeError } from './errors.ts';
import { LabError } from './expect.ts';
import type { LabSource } from './lab.ts';
import { FOLDERS, settingsOf } from './settings.ts';

/** @throws LabError that names the file and the cause */
export async function loadLab(file: string): Promise<LabSource> {
  if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true)
    throw new LabError(`there is no lab file ${file}`);
  try {
    const { default: exported } = await importFile(pathToFileURL(resolve(file)).href);
    // A compiler's CommonJS output has the default export one level down.
    const source = ((exported as { default?: unknown } | undefined)?.default ?? exported) as
      | LabSource
      | undefined;
    if (source === undefined) throw new LabError('it must `export default` the lab');
    if (Object(source) === source) FOLDERS.set(source, dirname(resolve(file)));
    settingsOf(source);
    return source;
  } catch (error) {
    throw new LabError(`${file}: ${error instanceof LabError ? error.message : describeFailure(error)}`);
  }
}

/** TypeScript is compiled by the project's own `tsx`, or else by Node. */
async function importFile(url: string): Promise<{ default?: unknown }> {
  const tsx = /\.[cm]?tsx?$/.test(url) ? findTsx(url) : null;
  if (tsx !== null) {
    process.setSourceMapsEnabled(true);
    createRequire(url)('tsx/cjs/api').register();
    (await import(tsx)).register();
  }
  return await import(url);
}

/** The URL of the ES module of its API. The CommonJS one cannot find its loader on Node 20. */
function findTsx(url: string): string | null {
  try {
    return pathToFileURL(
      createRequire(url)
        .resolve('tsx/esm/api')
        .replace(/\.cjs$/, '.mjs'),
    ).href;
  } catch {
    return null;
  }
}

function describeFailure(error: unknown): string {
  return (error as { code?: unknown } | null)?.code === 'ERR_UNKNOWN_FILE_EXTENSION'
    ? `${(error as Error).message}. For TypeScript, run: npm install --save-dev tsx`
    : describeError(error);
}
