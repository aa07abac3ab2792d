/** `sim playground`: serves the page on loopback, or writes it to a folder. A clone builds it first, and the package brings it. */
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { Option } from 'commander';
import { messageOf, UsageError } from '../cli/arguments.ts';
import { commandLine, countOption } from '../cli/command_line.ts';
import { IS_BUILT, ROOT, SIM } from '../root.ts';

const DEFAULT_PORT = 8038;
const PORT_MAX = 65_535;
const HOST = '127.0.0.1';
/** The build writes the page there. */
const SITE = join(ROOT, 'sim', 'playground', 'site');
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.css': 'text/css',
  '.js': 'text/javascript',
};

export async function serveCommand(args: readonly string[]): Promise<number> {
  const ports = { fallback: DEFAULT_PORT, max: PORT_MAX };
  const { port, out } = commandLine(
    'playground',
    'Serves a page in which a cluster runs, to be broken by hand.',
    '2 for wrong usage',
  )
    .addOption(countOption('--port <n>', `the port on ${HOST}; 0 takes a free one`, ports))
    .addOption(
      new Option('--out <folder>', 'write the static files there instead, for any web server').conflicts(
        'port',
      ),
    )
    .parse(args, { from: 'user' })
    .opts<{ port: number; out?: string }>();
  await (out === undefined ? serve(port) : write(out));
  return 0;
}

/** The contents of each file, by its name. */
async function pageFiles(): Promise<Map<string, string>> {
  if (!IS_BUILT) return (await import('./build.ts')).buildPlayground();
  // The page shows the command that replays a link.
  const read = (name: string): string =>
    readFileSync(join(SITE, name), 'utf8').replaceAll('npm run sim --', SIM);
  return new Map(readdirSync(SITE).map((name) => [name, read(name)]));
}

async function write(folder: string): Promise<void> {
  const files = await pageFiles();
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of files) writeFileSync(join(folder, name), text);
  process.stdout.write(`Wrote ${[...files.keys()].join(', ')} to ${folder}\n`);
}

async function serve(port: number): Promise<void> {
  const files = await pageFiles();
  const server = createServer(({ url = '/' }, response) => {
    const name = url.split('?')[0].slice(1) || 'index.html';
    const text = files.get(name);
    const type = text === undefined ? 'text/plain' : TYPES[extname(name)];
    response.writeHead(text === undefined ? 404 : 200, {
      'content-type': `${type}; charset=utf-8`,
      'cache-control': 'no-cache',
    });
    response.end(text ?? 'not found\n');
  });
  try {
    await once(server.listen(port, HOST), 'listening');
  } catch (error) {
    throw new UsageError(`${messageOf(error)}; choose another port with --port N`);
  }
  const { port: chosen } = server.address() as AddressInfo;
  process.stdout.write(`The playground is at http://${HOST}:${chosen}/ (Ctrl-C ends it)\n`);
}
