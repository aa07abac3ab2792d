/** Checks the field `processes` of a lab, and fills in its defaults. */
import { realpathSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expectFields, expectNumber, HOSTS_MAX, LabError } from './expect.ts';
import { show } from './json.ts';
import type { Lab, LabProcess } from './lab.ts';

export interface ProcessSettings extends Required<Omit<LabProcess, 'file' | 'args' | 'env'>> {
  readonly args: readonly string[];
  readonly file: string;
  readonly env: Readonly<Record<string, string>>;
}

const RESTARTS = ['after-faults', 'on-failure', 'always'];
const RESERVED = /^(node|machine|client|operator|envelopedb|localhost)(\d|$)/;

/** By host name. @param folder Relative paths start there. @throws LabError */
export function processSettings({ processes = {} }: Lab, folder: string): Map<string, ProcessSettings> {
  if (!isRecord(processes)) throw new LabError("processes takes an object, as in { worker: 'worker.js' }");
  const hosts = new Map<string, ProcessSettings>();
  for (const [name, given] of Object.entries(processes)) {
    if (RESERVED.test(name))
      throw new LabError(`the lab's own hosts are named '${name}': give the process another name`);
    if (!/^[a-z]([a-z0-9-]*[a-z])?$/.test(name))
      throw new LabError(
        `'${name}' is no host name for a process: use small letters, digits and hyphens, with a letter first and last`,
      );
    const settings = settingsOf(
      `processes.${name}`,
      isRecord(given) ? (given as LabProcess) : { file: given as string },
      folder,
    );
    for (let number = 1; number <= settings.count; number++) hosts.set(`${name}${number}`, settings);
  }
  return hosts;
}

function settingsOf(name: string, given: LabProcess, folder: string): ProcessSettings {
  expectFields(name, given, ['file', 'count', 'args', 'env', 'restart', 'graceMs', 'faults']);
  const {
    file,
    count = 1,
    args = [],
    env = {},
    restart = 'after-faults',
    graceMs = 10_000,
    faults = true,
  } = given;
  const refuse = (field: keyof LabProcess, what: string): never => {
    throw new LabError(`${name}.${field} takes ${what}, not ${show(given[field])}`);
  };
  if (typeof file !== 'string' && !(file instanceof URL)) refuse('file', 'a path or a URL');
  if (!Array.isArray(args)) refuse('args', 'a list');
  if (!isRecord(env)) refuse('env', 'an object');
  if (!RESTARTS.includes(restart)) refuse('restart', `one of ${RESTARTS.join(', ')}`);
  if (typeof faults !== 'boolean') refuse('faults', 'true or false');
  expectNumber(`${name}.count`, count, 1, HOSTS_MAX);
  expectNumber(`${name}.graceMs`, graceMs, 1);
  const path = String(file).startsWith('file:') ? fileURLToPath(String(file)) : resolve(folder, String(file));
  if (!statSync(path, { throwIfNoEntry: false })?.isFile())
    throw new LabError(`${name}: there is no file ${path}`);
  const variables = Object.entries(env).flatMap(([key, value]) =>
    value === undefined ? [] : [[key, String(value)]],
  );
  return {
    file: realpathSync(path),
    count,
    args: args.map(String),
    env: Object.fromEntries(variables),
    restart,
    graceMs,
    faults,
  };
}

function isRecord(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof URL);
}
