/** What a standby, a change stream or an undo tells the cluster that it follows, and how a node shows that in INFO. */

export const FOLLOWER_USES = ['standby', 'changes', 'undo'] as const;
/**
 * - `temporary`: it keeps no position, so the nodes forget it when it ends.
 * - `resumable`: it ends by itself and may be run again, so the nodes keep their log for it.
 * - `permanent`: likewise, and the cluster misses it until an operator runs BACKUP FORGET with its name.
 */
export const FOLLOWER_LIVES = ['temporary', 'resumable', 'permanent'] as const;
export const FOLLOWER_NAME_LENGTH_MAX = 128;

export interface FollowerName {
  readonly use: (typeof FOLLOWER_USES)[number];
  /** The same after a restart. */
  readonly name: string;
  readonly life: (typeof FOLLOWER_LIVES)[number];
}

export interface FollowerLag {
  /** Null before the first base. */
  readonly lagMs: number | null;
  /** How far it has come with a base or with catching up. Null while it does neither. */
  readonly percent: number | null;
}

export interface ShownFollower extends Pick<FollowerName, 'use' | 'name'>, FollowerLag {
  /** Its reports have stopped. The lag is then null, unless this node has heard one since its start. */
  readonly isSilent: boolean;
}

/** A name that needs no quotes in INFO or in a shell. Of a long one the end stays, which differs more often. */
export function plainName(text: string): string {
  return text.replace(/[^\w.:/@-]/g, '_').slice(-FOLLOWER_NAME_LENGTH_MAX) || '_';
}

export function followerFields(followers: readonly ShownFollower[]): Record<string, string> {
  return Object.fromEntries(
    followers.map(({ use, name, isSilent, lagMs, percent }, at) => [
      `follower_${at + 1}`,
      `use=${use},name=${name},silent=${Number(isSilent)},lag_ms=${lagMs ?? -1},percent=${percent ?? -1}`,
    ]),
  );
}

/** The inverse of `followerFields`. */
export function followersIn(field: (name: string) => unknown): ShownFollower[] {
  const followers: ShownFollower[] = [];
  const figure = (text: string): number | null => (text === '-1' ? null : Number(text));
  for (;;) {
    const found = /^use=(\w+),name=([^,]+),silent=(\d),lag_ms=([-\d]+),percent=([-\d]+)/.exec(
      String(field(`follower_${followers.length + 1}`)),
    );
    const use = FOLLOWER_USES.find((one) => one === found?.[1]);
    if (found === null || use === undefined) return followers;
    const [name, silent, lag, percent] = found.slice(2);
    followers.push({ use, name, isSilent: silent === '1', lagMs: figure(lag), percent: figure(percent) });
  }
}
