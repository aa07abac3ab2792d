/** Replies that differ from those of Redis, and so cannot be checked in test/redis. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { PREAMBLE } from '../../src/server/peers/peer_protocol.ts';
import { command } from '../redis/transcript.ts';
import { ServerRig } from './rig.ts';

function talker(rig: ServerRig, node = 1) {
  const client = rig.connect(node);
  return Object.assign(
    (line: string) => client.askUntilAnswered(command(line)).replaceAll('\r\n', ' ').trim(),
    { client },
  );
}

function started(nodes = 1) {
  const events: unknown[] = [];
  const rig = new ServerRig(nodes, {
    logger: { log: (level, event, fields) => level === 'warn' && events.push({ event, ...fields }) },
  });
  const leader = rig.leader();
  rig.run(200);
  return { rig, leader, events, say: talker(rig, leader) };
}

function locked() {
  const all = started();
  expect([all.say('ACL SETUSER default >pw'), all.say('AUTH pw')]).toEqual(['+OK', '+OK']);
  return all;
}

describe('an unauthenticated connection', () => {
  it('is closed after ten seconds, whether it is silent, sends commands, or poses as a peer', () => {
    const { rig, say } = locked();
    const strangers = [utf8(''), utf8('PING\n'), PREAMBLE].map((bytes) => {
      const client = rig.connect(1);
      client.send(bytes);
      return client;
    });
    rig.run(9500);
    expect(strangers.map(({ isClosed }) => isClosed)).toEqual([false, false, false]);
    rig.run(2000);
    expect(strangers.map(({ isClosed }) => isClosed)).toEqual([true, true, true]);
    expect(say('PING')).toBe('+PONG');
  });

  it('may send only a few bytes before AUTH, and any amount right after it', () => {
    const { rig } = locked();
    const long = `SET k ${'v'.repeat(200_000)}`;
    expect(rig.connect(1).ask(long)).toMatch(/^-ERR more than 16384 bytes/);
    expect(rig.connect(1).ask('PING\n'.repeat(100))).toMatch(/^(-NOAUTH.*\r\n){64}-ERR more than .*\r\n$/);
    expect(rig.connect(1).ask(`HELLO 3\nAUTH default pw\n${long}\nQUIT\n`)).toMatch(
      /^-NOAUTH.*\r\n(\+OK\r\n){3}$/,
    );
  });

  it('can try only four passwords a second however many connections it opens, and is logged', () => {
    const { rig, say, events } = locked();
    const guessers = Array.from({ length: 20 }, () => rig.connect(1));
    for (const [at, guesser] of guessers.entries()) guesser.send(`AUTH guess${at}\n`);
    rig.run(1100);
    expect(guessers.filter((guesser) => guesser.take() !== '')).toHaveLength(4);
    expect(events).toMatchObject([
      { event: 'access-denied', user: 'default', from: expect.stringContaining('client') },
    ]);
    expect(say('ACL LOG')).toMatch(/^\*1 \*20 \$5 count :4 \$6 reason \$4 auth .* age-seconds \$\d 0\.\d+ /);
    expect([say('ACL LOG RESET'), say('ACL LOG 5')]).toEqual(['+OK', '*0']);
  });
});

describe('users', () => {
  it('can log in while a connection pool on their host keeps trying an old password', () => {
    const { rig } = locked();
    for (let n = 0; n < 60; n++) rig.connect(1).send('AUTH old\n');
    rig.run(20);
    expect(rig.connect(1).ask('AUTH pw\n')).toBe('+OK\r\n');
  });

  it.each([
    ['nopass', ''],
    ['>old', 'AUTH old\n'],
  ])(
    'cannot log in under the old rule %s through a node that was partitioned when the rule changed',
    (rule, login) => {
      const { rig, leader, say } = started(3);
      const late = (leader % 3) + 1;
      say(`ACL SETUSER default ${rule}`);
      say('AUTH default old');
      rig.run(200);
      for (const node of [1, 2, 3]) rig.network.block(`node${node}`, `node${late}`);
      expect(say('ACL SETUSER default resetpass >new')).toBe('+OK');
      rig.run(6000);
      const client = rig.connect(late);
      client.ask(`${login}INCR n\n`);
      rig.network.healAll();
      expect(client.ask('INCR n\n', 7000)).not.toMatch(/^:/m);
      expect(rig.connect(late).ask('AUTH new\nINCR n\n')).toBe('+OK\r\n:1\r\n');
    },
  );

  it('are listed as rules that recreate them, and accept password hashes from Redis', () => {
    const { say } = started();
    const sha256OfAbc = 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad';
    expect(say(`ACL SETUSER ann ON #${sha256OfAbc} >abc %r~a* bucket:b &* +@all -keys`)).toBe('+OK');
    const [, rules] = /user ann (.*?) \$/.exec(say('ACL LIST')) ?? [];
    expect(rules).toMatch(/^on #scrypt:\w+:\w+ %R~a\* &\* resetbuckets bucket:b \+@all -keys$/);
    expect(say(`ACL SETUSER bob ${rules}`)).toBe('+OK');
    expect(say('ACL GETUSER bob')).toBe(say('ACL GETUSER ann'));
    expect(say('ACL GETUSER bob')).toMatch(/flags \*1 \$2 on .* \+@all -keys .* %R~a\* .* bucket:b$/);
    expect(say('ACL SETUSER bob off mypassword')).toBe('-ERR Error in ACL SETUSER modifier 2: Syntax error');
    for (const words of ['`a b`', 'bob `~a +@all`']) expect(say(`ACL SETUSER ${words}`)).toMatch(/^-ERR/);
    expect(say('AUTH bob abc')).toBe('+OK');
    expect(say(`EVAL \`return redis.call('keys', '*')\` 0`)).toMatch(/^-NOPERM/);
    expect(say('ACL LOG')).toContain('command $7 context $3 lua $6 object $4 keys $8 username $3 bob');
    expect(say('ACL CAT scripting')).toMatch(/^\*19 .*script\|load/);
    expect(`${say('ACL GENPASS')} ${say('ACL GENPASS 9')}`).toMatch(/^\$64 \w{64} \$3 \w{3}$/);
  });

  it('keep concurrent changes that are made on different nodes', () => {
    const { rig, say } = started(3);
    for (const node of [1, 2, 3]) rig.connect(node).send(`ACL SETUSER u${node}\n`);
    rig.run(500);
    expect(say('ACL USERS')).toBe('*4 $7 default $2 u1 $2 u2 $2 u3');
  });

  it('get an error from a waiting FEED if their access rules changed meanwhile', () => {
    const { rig, say } = started();
    say('ACL SETUSER ann on nopass ~* +@all');
    const ann = rig.connect(1);
    expect(ann.ask('AUTH ann x\nFEED $ WAIT 5000\n')).toBe('+OK\r\n');
    say('ACL SETUSER ann resetkeys');
    say('SET hidden 1');
    expect(ann.ask('')).toMatch(/^-TRYAGAIN the user was changed/);
  });
});

describe('a node', () => {
  it('shows the leader as the master of all slots', () => {
    const { rig, leader } = started(3);
    const say = talker(rig, (leader % 3) + 1);
    expect(say('CLUSTER SLOTS')).toContain(`*1 *5 :0 :16383 *4 $5 node${leader} :9000 $40`);
    expect(say('CLUSTER NODES')).toMatch(
      new RegExp(
        `node${leader}:9000@9000 master - .* 0-16383\n[^]*${say('CLUSTER MYID').slice(4)} \\S+ myself,slave 0+${leader} `,
      ),
    );
    rig.kill(leader);
    rig.run(8000);
    expect(say('CLUSTER SLOTS')).toContain(`*1 *4 :0 :16383 *4 $5 node${rig.leader()}`);
    expect(
      say('CLUSTER SHARDS')
        .match(/master|failed|online/g)
        ?.sort(),
    ).toEqual(['failed', 'master', 'online', 'online']);
    expect(say('CLUSTER INFO')).toContain(
      'cluster_state:ok cluster_slots_assigned:16384 cluster_slots_ok:16384',
    );
    // 0x31c3 is the check value of CRC-16/XMODEM.
    for (const key of ['123456789', 'a{123456789}{b}'])
      expect(say(`CLUSTER KEYSLOT ${key}`)).toBe(`:${0x31c3}`);
    expect(say('CLUSTER KEYSLOT {}a')).not.toBe(':0');
    expect(['READONLY', 'READWRITE', 'ASKING', 'WAIT 1 0'].map(say)).toEqual(['+OK', '+OK', '+OK', ':1']);
  });

  it('sends a retryable error only when nothing that was sent can take effect', () => {
    const { rig, leader, say } = started(3);
    for (const node of [1, 2, 3]) if (node !== leader) rig.kill(node);
    expect(say('INCR n')).toMatch(/^-ERR unknown outcome/);
    expect(say('INCR n')).toBe('-CLUSTERDOWN no leader');
    expect(say.client.ask('DBSIZE\nINCR n\n', 7000)).toMatch(/^-ERR no leader/);
    expect(say('CLUSTER SLOTS')).toMatch(/^-CLUSTERDOWN/);
  });

  it("has Redis' sections in INFO, and counts keys only for users who see all", () => {
    const { rig, say } = started();
    for (const line of [
      'SET a 1',
      'SETEX b 99 2',
      'GET a',
      'GET a',
      'GET c',
      'NONSENSE',
      'COPY a a DB 2',
      'INFO keyspace',
    ])
      say(line);
    rig.run(100);
    expect(say('INFO Stats')).toMatch(
      /^\$\d+ # Stats .*processed:8 .*replies:1 .*hits:2 keyspace_misses:1 .* cross_slot_scripts:0 cross_shard_scripts:0 cross_shard_digests:$/,
    );
    expect(say('INFO')).toMatch(
      /connected_clients:1 .*# Keyspace db0:keys=2,expires=1,avg_ttl=0 db2:keys=1,expires=0,avg_ttl=0 +# EnvelopeDB /,
    );
    expect(Number(say('TIME').split(' ')[2])).toBeCloseTo(rig.machine(1).clock.wallMs() / 1000, -0.5);
    say('ACL SETUSER default resetkeys ~a');
    expect(say('INFO all')).toMatch(/# Keyspace +# EnvelopeDB /);
    expect(say('CONFIG SET maxclients 1 appendonly no')).toMatch(/^-ERR .* always 'yes'/);
    expect(say('CONFIG SET maxclients 1')).toBe('+OK');
    expect(talker(rig)('PING')).toMatch(/^-ERR max number of clients reached/);
  });

  it('is a master to clients, whether it leads or follows, with the others as its replicas', () => {
    const { rig, leader } = started(3);
    const follower = (leader % 3) + 1;
    const third = 6 - leader - follower;
    const say = talker(rig, follower);
    for (const one of [say, talker(rig, leader)]) {
      expect(one('HELLO')).toContain('role $6 master');
      expect(one('INFO Replication')).toMatch(
        /^\$\d+ # Replication role:master connected_slaves:2 (slave\d:ip=node\d,port=9000,state=online,\S+ ){2}master_repl_offset:\d+/,
      );
      expect(one('INFO')).toMatch(/redis_mode:standalone .* cluster_enabled:0 /);
    }
    for (const line of ['INFO all envelopedb', 'INFO envelopedb replication'])
      expect(say(line).match(/ role:\w+/g)).toEqual([' role:follower']);
    expect(say('INFO')).toMatch(
      new RegExp(
        ` leader:${leader} .* term:\\d+ commit_index:\\d+ applied_index:\\d+ .* raft_role:follower$`,
      ),
    );
    expect(say('INFO server replication').match(/ role:\w+/g)).toEqual([' role:master']);
    expect(say('SET a 1')).toBe('+OK');
    rig.crash(third);
    rig.run(20_000);
    expect(say('ROLE')).toMatch(
      new RegExp(`^\\*3 \\$6 master :\\d+ \\*1 \\*3 \\$5 node${leader} \\$4 9000 `),
    );
  });

  it('draws RANDOMKEY from all over a bucket', () => {
    const { say } = started();
    say(`MSET ${Array.from({ length: 300 }, (_none, at) => `k${at} v`).join(' ')}`);
    const drawn = new Set(Array.from({ length: 500 }, () => say('RANDOMKEY')));
    expect([...drawn].filter((key) => !/^\$\d k\d+$/.test(key))).toEqual([]);
    expect(drawn.size).toBeGreaterThan(120);
  });
});
