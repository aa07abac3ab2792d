/** Executes the Dockerfile without a container engine. A directory serves as the root of the image. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { dockerStages } from './files.ts';

/** @returns the path of the image's `envelopedb`. */
export function buildImage(context: string, root: string): string {
  const inRoot = (text: string): string => text.replace(/(?<=^|\s)\//g, `${root}/`);
  mkdirSync(inRoot('/usr/local/bin'), { recursive: true });
  let cwd = root;
  for (const [instruction, argument] of dockerStages().flat()) {
    if (instruction === 'WORKDIR') {
      cwd = inRoot(argument);
      mkdirSync(cwd, { recursive: true });
    } else if (instruction === 'COPY' && argument === '. .') {
      for (const [, name] of readFileSync(join(context, '.dockerignore'), 'utf8').matchAll(/^!(.*)$/gm))
        if (existsSync(join(context, name)))
          cpSync(join(context, name), join(cwd, name), { recursive: true });
    } else if (instruction === 'COPY') {
      const [, from, to] = inRoot(argument).split(' ');
      cpSync(from, to, { recursive: true, verbatimSymlinks: true });
    } else if (instruction === 'RUN') {
      // Only root can change a directory's owner.
      const script = inRoot(argument).replace(/ -o \d+ -g \d+/, '');
      const env = { ...process.env, npm_config_prefer_offline: 'true' };
      execFileSync('sh', ['-c', script], { cwd, env, stdio: 'pipe' });
    }
  }
  return inRoot('/usr/local/bin/envelopedb');
}
