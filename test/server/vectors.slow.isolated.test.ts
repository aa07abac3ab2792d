/** The vector commands, sent to a follower. `test/redis` compares the vector set commands with Redis. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Router } from '../../src/server/cluster/routing/router.ts';
import { command } from '../redis/transcript.ts';
import { clustered } from '../vector/samples.ts';
import { ServerRig } from './rig.ts';

type Say = (lines: string) => string;

function start(): { say: Say; connect: () => Say } {
  const rig = new ServerRig(3);
  const follower = (rig.leader() % 3) + 1;
  const connect = (): Say => {
    const client = rig.connect(follower);
    return (lines) => client.ask(`${lines}\n`, 1000).replaceAll('\r\n', ' ').trim();
  };
  onTestFinished(() => void vi.restoreAllMocks());
  return { say: connect(), connect };
}

const script = (call: string): string => command(`EVAL \`return redis.call(${call})\` 0`);
const DOCUMENTS =
  'VINDEX CREATE i dim 2 Metric L2 PATH e ON default\nSET a {"e":[0,0],"n":1}\nSET b {"e":[3,4],"n":2}';

describe('vector sets', () => {
  it('accept attributes and filters that contain spaces, in text lines, sessions and stale reads', () => {
    const { say } = start();
    const once = `SESSION DO ${say('SESSION OPEN').slice(1)} 1 VADD s VALUES 2 1 0 a SETATTR {"t": "x } y"} M 8`;
    expect(say(`${once}\n${once}\nVGETATTR s a`)).toBe(':1 :1 $14 {"t": "x } y"}');
    for (const filter of [`'.t == "x } y"'`, `".t == \\"x } y\\""`, '(.t == "x } y")'])
      expect(say(`READ STALE MAXAGE 5000 VSIM s ELE a FILTER ${filter} COUNT 1`)).toBe('*1 $1 a');
    expect(say('VSETATTR s a {"t": 1}\nVGETATTR s a\nVSETATTR s a ""\nVGETATTR s a')).toBe(
      ':1 $8 {"t": 1} :1 $-1',
    );
  });

  it('filter long attributes as they do short ones', () => {
    const { say } = start();
    const fields = '"t":"x","n":{"m":2},"l":[1,[2]],"o":[{}]';
    say(`VADD s VALUES 2 1 0 short SETATTR {${fields}}`);
    say(`VADD s VALUES 2 1 1 long SETATTR {"t":"y","pad":"${'p'.repeat(300_000)}",${fields}}`);
    for (const filter of ['.t == "x" and .n.m == 2', '1 in .l', '1 < 2'])
      expect(say(`VSIM s ELE short FILTER '${filter}'`)).toBe('*2 $5 short $4 long');
    for (const filter of ['.t == "y"', '.n', '.o', '.none or 1', '.t or .t.u'])
      expect(say(`VSIM s ELE short FILTER '${filter}'`)).toBe('*0');
  });

  it('estimate their recall on request, as indexes do', () => {
    const { say } = start();
    const draw = clustered('recall', 24);
    say('VINDEX CREATE i ON default PREFIX d PATH e DIM 24 M 4 EF 1');
    for (let n = 0; n < 400; n++) {
      const vector = [...draw()];
      say(`VADD s VALUES 24 ${vector.join(' ')} e${n} M 4 EF 1\nSET d${n} {"e":[${vector}]}`);
    }
    for (const info of ['VINFO s', 'VINDEX INFO i']) {
      const recall = (options: string) =>
        Number(/\+recall \$\d+ (\S+)$/.exec(say(`${info} ${options}`))?.[1]);
      expect(say(info)).not.toContain('recall');
      expect(recall('RECALL')).toBe(1);
      expect(recall('recall ef 1')).toBeLessThan(0.9);
      expect(say(`${info} EF 5`)).toContain('syntax error');
    }
    expect(say('VADD one VALUES 1 1 a\nVINFO one RECALL')).toMatch(/\+recall \$1 1$/);
  });

  it('show each change at once, also after many searches of a small set', () => {
    const { say } = start();
    const ask = (lines: string) =>
      say(lines)
        .match(/\b[a-c]\b/g)
        ?.join(' ');
    const expectOrder = (nearest: string, links: string): void => {
      for (let again = 0; again < 3; again++)
        expect([ask('VSIM v VALUES 2 1 0'), ask('VLINKS v a')]).toEqual([nearest, links]);
    };
    say('VADD v VALUES 2 1 0 a\nVADD v VALUES 2 1 1 b\nVADD v VALUES 2 0 1 c');
    expectOrder('a b c', 'b c');
    say('VADD v VALUES 2 -1 0 b');
    expectOrder('a c b', 'c b');
    expect(ask('MULTI\nVREM v c\nVSIM v VALUES 2 1 0\nEXEC')).toBe('a b');
    expectOrder('a b', 'b');
    expect(ask('VRANDMEMBER v 5')?.split(' ').sort()).toEqual(['a', 'b']);
  });

  it('keep their settings when VADD names none', () => {
    const { say } = start();
    expect(say('VADD s VALUES 2 0 0 a METRIC l2 NOQUANT\nVADD s VALUES 2 3 4 b')).toBe(':1 :1');
    expect(say('VSIM s ELE a WITHSCORES\nMEMORY USAGE s')).toBe('*4 $1 a $1 0 $1 b $1 5 :19');
    expect(say('VADD s VALUES 2 3 4 b METRIC ip')).toContain('metric mismatch');
  });

  it('answer VEMB RAW in the format of their quantization', () => {
    const { say } = start();
    expect(say('VADD q VALUES 2 3 4 a\nVEMB q a RAW')).toBe(
      ':1 *4 +int8 $2 _\x7f $1 5 $17 0.800000011920929',
    );
    expect(say('VADD b VALUES 2 -3 4 a BIN\nVEMB b a RAW')).toBe(`:1 *3 +bin $8 \x02${'\0'.repeat(7)} $1 5`);
  });

  it('accept a query vector with the dimensions from before or after REDUCE', () => {
    const { say } = start();
    say('VADD s REDUCE 1 VALUES 3 1 2 4 a');
    expect(say('VSIM s VALUES 3 1 2 4\nVSIM s VALUES 1 1\nVSIM s VALUES 2 1 1')).toMatch(
      /^(\*1 \$1 a ){2}-ERR .*mismatch/,
    );
  });

  it('are searched in batches that are bounded in count and bytes', () => {
    const { say } = start();
    say(`VADD s VALUES 1 1 a SETATTR ${'x'.repeat(600_000)}`);
    const route = vi.spyOn(Router.prototype, 'route');
    const runsOf = (line: string, count: number): number[] => {
      route.mockClear();
      expect(say(`${line}\n`.repeat(count)).match(/\$1 a/g)).toHaveLength(count);
      return route.mock.calls.filter(([run]) => run[0].type === 'vector-search').map(([run]) => run.length);
    };
    expect(runsOf('VSIM s ELE a', 20)).toEqual([16, 4]);
    expect(runsOf('VSIM s ELE a WITHATTRIBS', 3)).toEqual([3, 1]);
    expect(runsOf('VSIM s ELE a COUNT 1001', 2)).toEqual([1, 1]);
    expect(runsOf('READ STALE REV VSIM s ELE a', 2)).toEqual([1, 1]);
  });
});

describe('a whole vector set', () => {
  const SET =
    'VADD s REDUCE 2 VALUES 3 1 2 4 a SETATTR {"n":1} NOQUANT METRIC l2 M 8 EF 20\nVADD s VALUES 3 4 2 1 b';
  const contents = (say: Say, key: string): string =>
    say(`VINFO ${key}\nVSIM ${key} VALUES 3 1 2 3 WITHSCORES WITHATTRIBS\nPEXPIRETIME ${key}`).replace(
      /vset-uid :\d+/,
      '',
    );

  it('is copied with its settings, projection, attributes and expiry, and the copy is independent', () => {
    const { say } = start();
    say(`${SET}\nEXPIRE s 1000\nVADD taken VALUES 1 1 old`);
    const original = contents(say, 's');
    expect(say('COPY s t\nCOPY s taken\nVCARD taken\nCOPY s taken REPLACE\nCOPY s s DB 1')).toBe(
      ':1 :0 :1 :1 :1',
    );
    expect(say('VREM s a\nDEL s')).toBe(':1 +OK');
    expect([contents(say, 't'), contents(say, 'taken')]).toEqual([original, original]);
    say('SELECT 1');
    expect(contents(say, 's')).toBe(original);
  });

  it('is copied in transactions, sessions and scripts', () => {
    const { say } = start();
    expect(say(`MULTI\n${SET}\nCOPY s t\nVREM s a\nCOPY t u\nDEL t\nEXEC`)).toMatch(/\*6( :1){6}$/);
    const once = `SESSION DO ${say('SESSION OPEN').slice(1)} 1 COPY u v`;
    expect(say(`${once}\n${once}`)).toBe(':1 :1');
    expect(say(script("'COPY', 'v', 'w'"))).toBe(':1');
    expect(say('VCARD s\nVRANGE w - +')).toBe(':1 *2 $1 a $1 b');
    expect(say('MULTI\nCOPY s x\nINCR s\nEXEC\nEXISTS x')).toMatch(/EXECABORT.* :0$/);
  });

  it('counts names and attributes in MEMORY USAGE', () => {
    const { say } = start();
    say(SET);
    expect(say('MEMORY USAGE s\nVSETATTR s b {"n":22}\nMEMORY USAGE s')).toBe(':26 :1 :34');
  });

  it('gets the projection of REDUCE from VPROJECT', () => {
    const { say } = start();
    say('VADD reduced REDUCE 2 VALUES 3 1 2 4 b\nVADD s VALUES 2 1 0 a');
    expect(say('VPROJECT s 1')).toContain('cannot add any');
    expect(say('VPROJECT none 3\nVPROJECT s 3\nVPROJECT s 3\nVADD s VALUES 3 1 2 4 b')).toBe(':0 :1 :1 :1');
    expect(say('VEMB s b')).toBe(say('VEMB reduced b'));
    expect(say('VPROJECT s 4')).toContain('already reduces vectors of 3');
  });
});

describe('vector indexes', () => {
  it('are created, searched and dropped', () => {
    const { say } = start();
    say(DOCUMENTS);
    for (const vector of ['[0, 0]', '0 0', 'VALUES 2 0 0', `FP32 ${'\0'.repeat(8)}`])
      expect(say(`VSEARCH i VECTOR ${vector} NOCONTENT`)).toBe('*2 *2 $1 a $1 0 *2 $1 b $1 5');
    expect(say("READ STALE VSEARCH i K 1 VECTOR [0, 0] FILTER '.n > 1'")).toBe(
      '*1 *3 $1 b $1 5 $17 {"e":[3,4],"n":2}',
    );
    const once = `SESSION DO ${say('SESSION OPEN').slice(1)} 1 VINDEX DROP i`;
    expect(say(`VINDEX LIST\n${once}\n${once}\nVINDEX INFO i`)).toMatch(/^\+i \+OK \+OK -ERR/);
  });

  it('find the keys that they have not read yet', () => {
    const { say } = start();
    // A tick reads only one value of this length.
    for (let n = 0; n < 9; n++) say(`SET k${n} {"e":[${n}],"pad":"${'x'.repeat(40_000)}"}`);
    expect(
      say('VINDEX CREATE i PATH e DIM 1 METRIC l2\nVSEARCH i K 1 VECTOR 8 NOCONTENT\nVINDEX INFO i'),
    ).toMatch(/\$2 k8 .*building/);
  });

  it('have names of their own, apart from those of FT.CREATE', () => {
    const { say } = start();
    say(DOCUMENTS);
    expect(say('FT._LIST\nFT.DROPINDEX i\nFT.CREATE i SCHEMA t TAG\nFT.CREATE j SCHEMA t TAG')).toBe(
      '*0 -Unknown index name +OK +OK',
    );
    expect(say('VINDEX LIST\nVINDEX DROP j\nVINDEX CREATE i ON other PATH e DIM 1')).toBe(
      "+i -ERR no such vector index 'j' -ERR vector index 'i' exists already",
    );
    expect(say('VINDEX DROP i\nFT._LIST')).toMatch(/^\+OK \*2 /);
  });

  it('are refused in transactions and scripts', () => {
    const { say } = start();
    expect(say('MULTI\nVSEARCH i VECTOR 1\nVINDEX DROP i\nEXEC')).toMatch(
      /'vsearch' is not allowed in a transaction .*'vindex' is not allowed .*EXECABORT/,
    );
    expect(say(script("'VINDEX', 'LIST'"))).toContain('VSEARCH and VINDEX are not allowed from script');
  });
});

describe('a restricted user', () => {
  function logIn(rules: string): Say {
    const { say, connect } = start();
    say(`${DOCUMENTS}\nVADD s VALUES 1 1 a`);
    expect(say(`ACL SETUSER u on nopass ${rules}`)).toBe('+OK');
    const user = connect();
    expect(user('AUTH u x')).toBe('+OK');
    return user;
  }

  it('sees no hidden key', () => {
    const say = logIn('+@all ~b');
    for (const read of ['VSEARCH i', 'READ STALE VSEARCH i', 'VSEARCH i TRUTH'])
      expect(say(`${read} K 1 VECTOR 0 0 NOCONTENT`)).toBe('*1 *2 $1 b $1 5');
    const lines =
      'VINDEX INFO i,VINDEX DROP i,VINDEX CREATE j ON default PATH e DIM 2,VSIM s ELE a,VINFO s,VRANGE s - +,VLINKS s a,VRANDMEMBER s,VEMB s a,VREM s a';
    for (const line of [...lines.split(','), script("'VSIM', 's', 'ELE', 'a'")])
      expect(say(line)).toMatch(/^-NOPERM/);
  });

  it('cannot tell an index on a hidden bucket from a missing one', () => {
    const say = logIn('+@all ~* bucket:other');
    expect(say('VINDEX LIST')).toBe('+');
    for (const line of [
      'VINDEX INFO ?',
      'VSEARCH ? VECTOR 1',
      'VINDEX DROP ?',
      'VINDEX CREATE ? ON other PATH e DIM 1',
    ])
      expect(say(line.replace('?', 'i'))).toBe(say(line.replace('?', 'j')).replace("'j'", "'i'"));
  });

  it('is limited to the granted ACL categories', () => {
    expect(logIn('~* +@vectorset -@write')('VCARD s\nVREM s a\nVINDEX LIST')).toMatch(
      /^:1 -NOPERM .* -NOPERM/,
    );
    expect(logIn('~* +@read')('VINDEX LIST\nVINDEX DROP i')).toMatch(/^\+i -NOPERM/);
  });
});
