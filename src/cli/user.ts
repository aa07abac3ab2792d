/**
 * `envelopedb user`: resets a lost password without a login. It needs only write access to a node's data directory. The
 * command leaves a file there, and the node proposes the change to its group, at once or after its next start.
 */
import { chownSync, existsSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { Passwords } from '../access/passwords.ts';
import { isOneWord } from '../access/user.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import { utf8 } from '../codec/bytes.ts';
import type { Logger } from '../io/logger.ts';
import { lockToRead } from '../io/node/directory_lock.ts';
import { nodeSecrets } from '../io/node/secrets.ts';
import { quotedWord } from '../protocol/quoted_word.ts';
import { COMMAND_TABLE } from '../server/features/command_table.ts';
import type { Node } from '../server/node/node.ts';

/** This file holds one line: the user's name and rules, with hashed passwords. */
const FILE = 'user-change';
const POLL_MS = 500;
const TIMEOUT_MS = 15_000;
const PASSWORD_BYTES = 24;

export interface UserCommand {
  readonly directory: string;
  readonly name: string;
  /** If undefined, a random password is generated and printed. */
  readonly password: string | undefined;
  /** Additional ACL rules, separated by spaces. */
  readonly rules: string;
}

export async function runUser({ directory, name, password, rules }: UserCommand): Promise<void> {
  const path = `${directory}/${FILE}`;
  if (!existsSync(`${directory}/vote-a`))
    throw new EnvelopeError(
      'USAGE',
      `${directory} is not the data directory of a node, such as ./data/node-9001`,
    );
  if (existsSync(path))
    throw new EnvelopeError(
      'USAGE',
      `another change waits in ${path}: let the node carry it out, or remove that file`,
    );
  if (!isOneWord(name))
    throw new EnvelopeError('USAGE', `${quotedWord(utf8(name))} is not a name: it is one word`);
  const chosen = password ?? nodeSecrets.random(PASSWORD_BYTES);
  const words = [...(rules.match(/\S+/g) ?? []), 'on', 'resetpass', `>${chosen}`].map(utf8);
  const hashed = await new Promise<string[]>((resolve, reject) => {
    new Passwords(nodeSecrets).toRules(words, [], COMMAND_TABLE, (outcome) =>
      outcome.ok
        ? resolve(outcome.value)
        : reject(new EnvelopeError('USAGE', `--rules: ${outcome.error.message}`)),
    );
  });
  writeFileSync(`${path}.new`, `${[name, ...hashed].join(' ')}\n`, { mode: 0o600, flush: true });
  const { uid, gid } = statSync(directory);
  if (process.getuid?.() === 0) chownSync(`${path}.new`, uid, gid);
  renameSync(`${path}.new`, path);
  if (password === undefined) process.stdout.write(`${chosen}\n`);
  if (!isRunning(directory)) {
    process.stderr.write(
      `the node is not running: ${name} gets the password once it is, and its group has a leader\n`,
    );
    return;
  }
  for (let waitedMs = 0; existsSync(path); waitedMs += POLL_MS / 10) {
    if (waitedMs > TIMEOUT_MS)
      throw new EnvelopeError('REPLY', `the change still waits in ${path}; the log of the node says why`);
    await pause(POLL_MS / 10);
  }
  process.stderr.write(`${name} has the new password\n`);
}

/** Runs in the node and polls for the file. The change is idempotent, so it is retried until it is acknowledged. */
export async function serveUserChanges(node: Node, directory: string, logger: Logger): Promise<void> {
  const path = `${directory}/${FILE}`;
  let problem = '';
  for (; !node.isStopped; await pause(POLL_MS, null, { ref: false })) {
    if (!existsSync(path)) continue;
    try {
      const [user, ...rules] = readFileSync(path, 'utf8').trim().split(' ');
      await new Promise<void>((resolve, reject) =>
        node.setUser(user, rules, (error) => (error === null ? resolve() : reject(error))),
      );
      rmSync(path, { force: true });
      logger.log('warn', 'user-changed', { user, by: path });
    } catch (error) {
      const why = toError(error).message;
      if (why !== problem) logger.log('warn', 'user-not-changed', { why });
      problem = why;
    }
  }
}

function isRunning(directory: string): boolean {
  try {
    lockToRead(directory)();
    return false;
  } catch (error) {
    if (error instanceof EnvelopeError && error.code === 'LOCKED') return true;
    throw error;
  }
}
