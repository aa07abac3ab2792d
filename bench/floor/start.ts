/** Starts the three processes of the baseline server (`main.ts`) on free loopback ports. */

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LOADER } from '../../test/loader.ts';
import { freePorts } from '../../test/process/ports.ts';
import { type Server, serverOf } from '../servers.ts';

const MAIN = fileURLToPath(new URL('main.ts', import.meta.url));

/** @param options `directory` is where the three log files are created. */
export async function startFloor(options: { readonly directory: string }): Promise<Server> {
  const [port, first, second] = await freePorts(3);
  const children: ChildProcess[] = [];
  const start = (role: string, own: number | undefined, ...rest: (number | undefined)[]): Promise<void> => {
    const file = join(options.directory, `floor-${own}`);
    const child = spawn(
      process.execPath,
      ['--import', LOADER, MAIN, role, String(own), file, ...rest.map(String)],
      {
        stdio: ['ignore', 'pipe', 'inherit'],
      },
    );
    children.push(child);
    return new Promise((resolve, reject) => {
      child.stdout?.once('data', () => resolve());
      child.once('exit', (code) => reject(new Error(`the floor's ${role} ended with code ${code}`)));
    });
  };
  await Promise.all([start('follower', first), start('follower', second)]);
  await start('primary', port, first, second);
  return serverOf([port], children.reverse());
}
