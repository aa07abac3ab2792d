/** Classifies the errors that a server may return when it has a damaged disk or no leader. */

/** A leader with a damaged log or damaged tables accepts no writes until they are repaired. */
const REFETCHING = 'the leader waits for damaged entries';
const REBUILDING = 'the leader can apply nothing';
const OUT_OF_SPACE = 'the disk of the leader has no space';
/** A node serves no reads from a state that is about to be replaced. */
const STATE_REFUSED = 'what this node holds ';

/** Matches the errors that a disk causes. */
const ABOUT_A_DISK =
  /^ERR (?:deleted, but how many keys there were cannot be told: )?(corruption in \/|[a-zA-Z]+ (of )?\/\S*: E[A-Z]+: )/;

/** The request was not executed and never will be. */
export function isRefused(error: string): boolean {
  return (
    isTurnedAway(error) ||
    /^(overloaded|the disk of the leader hangs|the leader was lost twice|the node is stopping$)/.test(
      messageOf(error),
    )
  );
}

/** Another node may do better: this one knows no leader, is still joining, or was removed. */
export function isTurnedAway(error: string): boolean {
  return /^(no leader$|this node .* serves nobody)/.test(messageOf(error));
}

/** The request was not executed. Such an error is acceptable only after a disk fault. */
export function isBlocked(error: string): boolean {
  return [REFETCHING, REBUILDING, OUT_OF_SPACE, STATE_REFUSED].some((told) =>
    messageOf(error).startsWith(told),
  );
}

export function isUnknown(error: string): boolean {
  return error.startsWith('ERR unknown outcome');
}

/** Acceptable only after a disk fault. A write may still have been executed. */
export function isAboutADisk(error: string): boolean {
  return ABOUT_A_DISK.test(error);
}

/** The code of a refusal depends on the other commands of its pipeline. */
function messageOf(error: string): string {
  return error.replace(/^(ERR|TRYAGAIN|CLUSTERDOWN|OOM) /, '');
}
