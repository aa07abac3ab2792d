/** The log lines and INFO fields that an operator sees when nodes cannot reach each other. */
import { describe, expect, it } from 'vitest';
import { EnvelopeError } from '../../src/base/errors.ts';
import type { Logger } from '../../src/io/logger.ts';
import type { Address } from '../../src/io/network.ts';
import { GRACE_MS } from '../../src/server/peers/ongoing_problems.ts';
import { explainFailure } from '../../src/server/peers/peer_watch.ts';
import { ServerRig } from './rig.ts';

const WATCHED = new Set([
  'peer-unreachable',
  'peer-reachable',
  'node-unreachable',
  'node-reachable',
  'peer-refused',
  'node-not-a-member',
  'node-is-a-member',
]);

/** Each node's log lines about reachability, as `event about: why`. */
class Lines {
  readonly of = new Map<number, string[]>();
  readonly logger: Logger = {
    log: (level, event, fields = {}) => {
      if (!WATCHED.has(event) || level === 'debug') return;
      const node = Number(fields.node);
      const why = fields.why === undefined ? '' : `: ${fields.why}`;
      this.of.set(node, [...(this.of.get(node) ?? []), `${event} ${fields.about}${why}`]);
    },
  };

  take(node: number): string[] {
    const lines = this.of.get(node) ?? [];
    this.of.delete(node);
    return lines;
  }
}

function started(nodes = 3): { rig: ServerRig; lines: Lines } {
  const lines = new Lines();
  const rig = new ServerRig(nodes, { logger: lines.logger });
  rig.leader();
  return { rig, lines };
}

function info(rig: ServerRig, id: number): string[] {
  return rig
    .connect(id)
    .ask('INFO\r\n', 50)
    .split('\r\n')
    .filter((line) => /^(unreachable|problem)/.test(line));
}

const REFUSED = 'connection refused: no node listens there; start it, or correct its address';

describe('a node', () => {
  it('logs no problem in a healthy cluster, or when a peer restarts', () => {
    const { rig, lines } = started();
    rig.run(10_000);
    rig.kill(2);
    rig.run(GRACE_MS - 1500);
    rig.boot(2);
    rig.run(20_000);
    expect([...lines.of]).toEqual([]);
    expect(info(rig, 1)).toEqual(['unreachable:none', 'problems:0']);
  });

  it('reports a peer that hangs or is partitioned', () => {
    const { rig, lines } = started();
    rig.run(3000);
    rig.machine(2).process.pause();
    rig.run(GRACE_MS + 6000);
    expect(lines.take(1)[0]).toMatch(/^peer-unreachable 2 .*: it takes connections, but does not answer/);
    rig.machine(2).process.resume();
    rig.run(5000);
    expect(lines.take(1)).toEqual(['peer-reachable 2 at node2:9000']);
    lines.take(2);
    for (const id of [1, 3]) {
      rig.network.block('node2', `node${id}`);
      rig.network.block(`node${id}`, 'node2');
    }
    rig.run(GRACE_MS + 10_000);
    expect(lines.take(2)[0]).toMatch(/^peer-unreachable .*no answer.*firewall/);
  });

  it('and its peers log which addresses differ when their --peers do not match', () => {
    const lines = new Lines();
    const rig = new ServerRig(3, { logger: lines.logger });
    const members: Address[] = [1, 2, 4].map((id) => ({ host: `node${id}`, port: 9000 }));
    rig.kill(1);
    rig.bootWith(1, { members });
    rig.run(GRACE_MS + 3000);
    const told = lines.take(1).join('\n');
    for (const id of [2, 3]) {
      const who = `node 1 at node1:9000 and node ${id} at node${id}:9000`;
      const difference = `--peers of ${who} differ: entry 3 is node4:9000 and node3:9000: start all nodes`;
      if (id === 2) expect(told).toContain(`peer-unreachable 2 at node2:9000: ${difference}`);
      expect(lines.take(id).join('\n')).toContain(`peer-unreachable 1 at node1:9000: ${difference}`);
    }
    expect(rig.leader()).not.toBe(1);
  });

  it('that was removed while running reports that', () => {
    const { rig, lines } = started();
    const leader = rig.leader();
    const gone = (leader % 3) + 1;
    rig.run(1000);
    expect(rig.connect(leader).ask(`MEMBER REMOVE ${gone}\r\n`)).toBe(`:${gone}\r\n`);
    rig.run(GRACE_MS + 3000);
    const told = lines.take(gone);
    expect(told).toHaveLength(1);
    expect(told[0]).toContain(`node-not-a-member node${gone}:9000: it has left the group`);
    expect(lines.take(leader)).toEqual([]);
  });

  it('that has moved and is unreachable logs the address that the group has for it', () => {
    const { rig, lines } = started();
    rig.run(1000);
    expect(rig.connect(rig.leader()).ask('MEMBER ADD node4:9000 77\r\n')).toBe(':4\r\n');
    rig.join(77);
    rig.run(5000);
    rig.kill(4);
    rig.bootWith(4, { listen: { host: 'node4', port: 9100 }, address: { host: 'node4', port: 9200 } }, 77);
    rig.run(GRACE_MS + 3000);
    const told = lines.take(4).join('\n');
    expect(told).toContain('node-unreachable 1 at node1:9000');
    expect(told).toContain('the group knows it at node4:9000');
    expect(lines.take(1).join('\n')).toContain(`peer-unreachable 4 at node4:9200: ${REFUSED}`);
  });

  it('does not dial itself when the member list still has the node that it replaced', () => {
    const dialled: string[] = [];
    const logger: Logger = {
      log: (_level, event, fields) => {
        if (event === 'peer-link-up') dialled.push(`${fields?.node} to ${fields?.peer}`);
      },
    };
    const rig = new ServerRig(3, { logger, flow: { appendEntriesMax: 1 } });
    const leader = rig.leader();
    const gone = (leader % 3) + 1;
    rig.run(1000);
    rig.kill(gone);
    rig.machine(gone).disk.wipe();
    const client = rig.connect(leader);
    expect(client.ask(`MEMBER REMOVE ${gone}\r\n`, 1000)).toBe(`:${gone}\r\n`);
    expect(client.ask(`MEMBER ADD node${gone}:9000 77\r\n`, 1000)).toBe(':4\r\n');
    const cluster = Number(rig.machine(leader).node?.status().cluster);
    const listen = { host: `node${gone}`, port: 9000 };
    rig.bootWith(gone, { id: 4, members: [], cluster, listen, identity: 77 });
    rig.run(5000);
    expect(rig.machine(leader).node?.status().voters).toContain('4');
    expect(dialled).toContain(`4 to ${leader}`);
    expect(dialled).not.toContain(`4 to ${gone}`);
  });
});

describe('the cause of a failed connection', () => {
  it.each([
    ['ECONNREFUSED', 'no node listens there'],
    ['ENOTFOUND', 'the name of the host does not resolve'],
    ['EAI_AGAIN', 'the name of the host does not resolve'],
    ['EHOSTUNREACH', 'no answer'],
    ['ETIMEDOUT', 'no answer'],
    ['EMFILE', 'the connection fails: what the system says'],
  ])('is explained for %s', (code, words) => {
    expect(explainFailure(new EnvelopeError(code, 'what the system says'))).toContain(words);
  });
});
