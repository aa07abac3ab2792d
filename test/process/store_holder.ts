/**
 * Opens an embedded store and prints `open` or the error. Then it writes each input line as a key with the value `kept`, and
 * prints `written` or the error.
 *
 * Arguments:
 * - the directory
 * - `without-koffi`: act as if that package were missing
 * - `with-child`: start a process that outlives this one, and print its id first
 */
import { spawn } from 'node:child_process';
import { Module } from 'node:module';
import { createInterface } from 'node:readline';

const [directory = '', ...words] = process.argv.slice(2);

if (words.includes('without-koffi')) {
  const modules = Module as unknown as { _resolveFilename: (name: string, ...rest: unknown[]) => string };
  const resolve = modules._resolveFilename;
  modules._resolveFilename = (name, ...rest) => {
    if (name === 'koffi') throw new Error('no koffi here');
    return resolve.call(Module, name, ...rest);
  };
}

function say(text: string): void {
  process.stdout.write(`${text.replaceAll('\n', ' ')}\n`);
}

const { open } = await import('../../src/index.ts');
try {
  const store = await open(directory);
  if (words.includes('with-child')) {
    const child = spawn('sleep', ['600'], { detached: true, stdio: 'ignore' });
    say(`child ${child.pid}`);
  }
  say('open');
  for await (const key of createInterface(process.stdin)) {
    await store
      .bucket()
      .put(key, 'kept')
      .then(() => say('written'))
      .catch((error: Error) => say(error.message));
  }
} catch (error) {
  say((error as Error).message);
}
process.exit(0);
