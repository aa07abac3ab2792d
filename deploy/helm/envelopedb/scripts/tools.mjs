// What first_start.mjs and setup.mjs share: running the tools until they succeed, and the users of the chart.
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';

const RETRY_MS = 1000;
/** A frozen node accepts the connection and never answers. */
const TOOL_TIMEOUT_MS = 120_000;

export const ADMIN = ['sh', '/etc/envelopedb/scripts/admin'];
export const NODE_USER = 'envelopedb-node';
export const NODE_RULES = '~* &* allbuckets +@all';

/** Returns the program's output. Throws an error with its messages if it fails. */
export function run([program, ...args], input = '') {
  return new Promise((resolve, reject) => {
    const child = execFile(program, args, { timeout: TOOL_TIMEOUT_MS }, (error, output, messages) =>
      error === null ? resolve(output) : reject(new Error(messages.trim() || error.message)),
    );
    // A program that ends before it reads reports its own error.
    child.stdin.on('error', () => {}).end(input);
  });
}

export const admin = (words, input) => run([...ADMIN, ...words], input);

/** Repeats `attempt` until it succeeds, and prints each new reason for waiting. */
export async function retry(what, attempt) {
  for (let reported = ''; ; await pause(RETRY_MS)) {
    try {
      return await attempt();
    } catch ({ message }) {
      if (message !== reported) process.stderr.write(`waiting to ${what}: ${message}\n`);
      reported = message;
    }
  }
}

/** A rule that sets the password in this key of the secret. Its hash needs no quoting, and appears in no error. */
function passwordRule(key) {
  const path = `/etc/envelopedb/auth/${key}`;
  // The tools trim a password file too.
  const password = existsSync(path) ? readFileSync(path, 'utf8').trim() : '';
  return password === '' ? null : `#${createHash('sha256').update(password).digest('hex')}`;
}

/** Setting a password that a user has already closes no connection. */
export async function setUsers() {
  const [main, backup, metrics] = ['password', 'backup-password', 'metrics-password'].map(passwordRule);
  if (main === null) throw new Error("the secret has no key 'password', or it is empty");
  const users = [
    `${NODE_USER} on resetpass ${NODE_RULES}`,
    `envelopedb-backup reset ${backup === null ? '' : `on ${backup} ~* +backup +info`}`,
    `envelopedb-metrics reset ${metrics === null ? '' : `on ${metrics} +info`}`,
    // Last, because on a new cluster this connection is logged in as `default`.
    `default on resetpass ${main}`,
  ];
  await admin(['cli'], users.map((user) => `ACL SETUSER ${user}\n`).join(''));
}
