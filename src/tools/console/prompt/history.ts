/** The prompt's history file. Only its owner can read it, and it never gets a line that may hold a password. */
import { appendFileSync, chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { toError } from '../../../base/errors.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { escapeText } from '../../../display/escape.ts';
import { splitLine } from '../../../display/split_line.ts';

export const HISTORY_LINES_MAX = 1000;
const OWNER_ONLY = 0o600;
/** Matches anywhere in the line, to catch mistyped commands too. `>x` and `<x` are the password rules of ACL. */
const SECRET = /(^|\s)(auth|setuser|requirepass|masterauth)(\s|$)|^\s*(acl\s.*[<>#!]|hello\s+\S+\s+\S)/is;

export function isPrivate(line: string): boolean {
  const split = splitLine(utf8(line));
  const isSecret =
    (split.ok && SECRET.test(split.value.map(fromUtf8).join(' '))) || SECRET.test(line.replace(/["']/g, ' '));
  return isSecret || line.startsWith(' ');
}

export class History {
  /** Empty if no history is kept. */
  #path: string;
  readonly #warn: (text: string) => void;

  constructor(path: string, warn: (text: string) => void) {
    this.#path = path;
    this.#warn = warn;
  }

  /** Returns the lines, newest first, and trims the file. */
  load(): string[] {
    let lines: string[] = [];
    this.#withFile((path) => {
      // A device such as /dev/null must keep its mode.
      if (!statSync(path, { throwIfNoEntry: false })?.isFile()) return;
      chmodSync(path, OWNER_ONLY);
      const all = readFileSync(path, 'utf8').split(/\r?\n/).filter(Boolean);
      lines = all.slice(-HISTORY_LINES_MAX);
      if (lines.length < all.length) writeFileSync(path, `${lines.join('\n')}\n`);
    });
    return lines.map((line) => line.replace(/[^\P{Cc}\t]/gu, escapeText)).reverse();
  }

  /** Appends at once, so that several prompts can share the file. */
  add(line: string): void {
    if (line === '' || isPrivate(line)) return;
    this.#withFile((path) => appendFileSync(path, `${line}\n`, { mode: OWNER_ONLY }));
  }

  #withFile(use: (path: string) => void): void {
    try {
      if (this.#path !== '') use(this.#path);
    } catch (error) {
      this.#path = '';
      this.#warn(`history is not saved: ${toError(error).message}`);
    }
  }
}
