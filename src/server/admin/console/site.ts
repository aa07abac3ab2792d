/** The console's static files: the page and the manual. A build writes them beside this file, and a clone builds them on demand. */
import { readFile } from 'node:fs/promises';

/** The contents of each file, by its path. */
type Files = ReadonlyMap<string, string>;

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  html: 'text/html',
  css: 'text/css',
  js: 'text/javascript',
  md: 'text/plain',
};
/** No such name leaves the folder. */
const NAME = /^(?:\w+\/)*\w+\.(html|css|js|md)$/;
const IS_CLONE = import.meta.url.endsWith('.ts');

let builtOnDemand: Promise<Files> | null = null;

/** Null if there is no such file. */
export async function readSiteFile(name: string): Promise<{ text: string; type: string } | null> {
  const [, extension] = NAME.exec(name) ?? [];
  if (extension === undefined) return null;
  const text = await (IS_CLONE ? readFromClone(name) : readFromBuild(name));
  return text === undefined ? null : { text, type: `${CONTENT_TYPES[extension]}; charset=utf-8` };
}

async function readFromClone(name: string): Promise<string | undefined> {
  const builder = new URL('../../../../web/build.ts', import.meta.url).href;
  builtOnDemand ??= import(builder).then((module: { buildSite(): Promise<Files> }) => module.buildSite());
  return (await builtOnDemand).get(name);
}

/** Reads this file alone: on an overloaded node, reading all of them outlasts the connection. */
function readFromBuild(name: string): Promise<string | undefined> {
  return readFile(new URL(`site/${name}`, import.meta.url), 'utf8').catch(
    ({ code }: NodeJS.ErrnoException) => {
      if (code === 'ENOENT') return undefined;
      throw new Error(`${name} cannot be read: ${code}`);
    },
  );
}
