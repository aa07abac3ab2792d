/** Quorum arithmetic for simple and joint configurations. */
import { type Configuration, isJoint } from './configuration.ts';
import type { NodeId } from './message.ts';

export function majorityOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** The largest value that a majority has reached, which is the lower median. Sorts `values` in place. */
export function quorumValue(values: number[]): number {
  // An insertion sort, because `sort` allocates and this runs several times for each commit.
  for (let end = 1; end < values.length; end++) {
    const value = values[end];
    let at = end;
    for (; at > 0 && values[at - 1] > value; at--) values[at] = values[at - 1];
    values[at] = value;
  }
  return values[values.length - majorityOf(values.length)];
}

/** Whether `holds` is true for a majority of the voters; in a joint configuration, for a majority of each half. */
export function isQuorum(configuration: Configuration, holds: (id: NodeId) => boolean): boolean {
  const { voters, outgoing } = configuration;
  return isMajority(voters, holds) && (!isJoint(configuration) || isMajority(outgoing, holds));
}

/** False for an empty list, so a node that does not know its group never has a quorum. */
export function isMajority(voters: readonly NodeId[], holds: (id: NodeId) => boolean): boolean {
  let count = 0;
  for (const voter of voters) if (holds(voter)) count++;
  return count >= majorityOf(voters.length);
}
