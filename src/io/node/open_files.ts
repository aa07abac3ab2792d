/** How many files and connections the system lets this process have open. */
import { readFileSync } from 'node:fs';

/** Null except on Linux. Node has already raised the soft limit to the hard one. */
export function openFilesMax(): number | null {
  try {
    const found = /^Max open files\s+(\d+)\s/m.exec(readFileSync('/proc/self/limits', 'utf8'));
    return found === null ? null : Number(found[1]);
  } catch {
    return null;
  }
}
