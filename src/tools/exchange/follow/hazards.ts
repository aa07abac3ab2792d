/** The ways in which Redis takes the tool for a replica, although it confirms no write. The protocol has no means against them. */

/** @param info The text of INFO of a server that the tool follows. */
export function hazardsOf(info: string): string[] {
  if (!/^role:master/m.test(info)) return [];
  const hazards: string[] = [];
  // Redis counts each replica that keeps its link alive, and shows this field only while the setting is in force.
  if (/^min_slaves_good_slaves:/m.test(info))
    hazards.push(
      'min-replicas-to-write counts this tool, which cannot replace Redis: follow a replica instead, or raise the setting by 1 only while the tool runs',
    );
  if (/^master_failover_state:waiting-for-sync/m.test(info) && !/^slave\d+:.*\bport=[1-9]/m.test(info))
    hazards.push(
      'FAILOVER holds all writes and waits for a replica, but this tool is none: send FAILOVER ABORT',
    );
  return hazards;
}
