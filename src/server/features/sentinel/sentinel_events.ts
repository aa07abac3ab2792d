/**
 * The events that one of Redis' sentinels publishes around a failover, in its order and its words. Libraries listen for different
 * ones: most for `+switch-master`, but node-redis only for the others.
 */
import type { Address } from '../../../base/address.ts';
import type { Member } from '../../../raft/configuration.ts';

export interface SentinelEvent {
  readonly channel: string;
  /** @param addressOf A member's address depends on the subscriber's connection. */
  readonly text: (name: string, addressOf: (member: Member) => Address) => string;
}

interface Failover {
  readonly from: Member;
  readonly to: Member;
  /** The earlier master does not answer. Otherwise it has handed over. */
  readonly isDown: boolean;
  readonly members: readonly Member[];
}

export function eventsOfFailover({ from, to, isDown, members }: Failover): SentinelEvent[] {
  const change: SentinelEvent = {
    channel: '+switch-master',
    text: (name, addressOf) => `${name} ${words(addressOf(from))} ${words(addressOf(to))}`,
  };
  const replicas = members.filter(({ id }) => id !== to.id).map((member) => ofMember('+slave', member, to));
  if (!isDown) return [change, ...replicas];
  return [ofMember('+sdown', from, from), change, ...replicas, ofMember('+sdown', from, to)];
}

/** A member that was announced as down answers again. */
export function eventOfReturn(member: Member, master: Member): SentinelEvent {
  return ofMember('-sdown', member, master);
}

function ofMember(channel: string, member: Member, master: Member): SentinelEvent {
  return {
    channel,
    text: (name, addressOf) => {
      const [own, ofMaster] = [addressOf(member), `${name} ${words(addressOf(master))}`];
      return member.id === master.id
        ? `master ${ofMaster}`
        : `slave ${own.host}:${own.port} ${words(own)} @ ${ofMaster}`;
    },
  };
}

function words({ host, port }: Address): string {
  return `${host} ${port}`;
}
