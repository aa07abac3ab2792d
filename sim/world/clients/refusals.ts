/** What the errors say that a server may answer with in a damaged or leaderless world. */

export const NO_LEADER = 'ERR no leader';
/** A leader whose log or tables are damaged takes nothing before they are whole. */
const MENDING = 'ERR the leader waits for damaged entries';
const REBUILDING = 'ERR the leader can apply nothing';
const OUT_OF_SPACE = 'ERR the disk of the leader has no space';
/** Nor is anything of a state read that another one is to take the place of. */
export const STATE_REFUSED = 'ERR what this node holds ';

/** What an error says that a disk has caused. */
const ABOUT_A_DISK =
  /^ERR (?:deleted, but how many keys there were cannot be told: )?(corruption in \/|[a-zA-Z]+ (of )?\/\S*: E[A-Z]+: )/;

/** It was not carried out, and will not be. */
export function isRefused(error: string): boolean {
  if (error.startsWith('ERR overloaded') || error.startsWith('ERR the disk of the leader hangs')) return true;
  return error === NO_LEADER || error === 'ERR the node is stopping';
}

/** Nor was it carried out here, which is right only where a disk somewhere is not what it should be. */
export function isBlocked(error: string): boolean {
  return [MENDING, REBUILDING, OUT_OF_SPACE, STATE_REFUSED].some((told) => error.startsWith(told));
}

export function isUnknown(error: string): boolean {
  return error.startsWith('ERR unknown outcome');
}

/** Right only where a disk somewhere is not what it should be; a write may have been carried out. */
export function isAboutADisk(error: string): boolean {
  return ABOUT_A_DISK.test(error);
}
