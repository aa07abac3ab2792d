import { describe, expect, it } from 'vitest';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { formatterOf } from '../../src/display/command_formats.ts';
import { command } from '../redis/transcript.ts';
import { ServerRig } from '../server/rig.ts';

const HOSTILE = '\x1b[2J\x07';

/** Returns what the prompt prints for a line that is sent to a simulated node. */
function prompt(protocol: string): (line: string, width?: number) => string {
  const rig = new ServerRig(1);
  const client = rig.connect(rig.leader());
  const show = (line: string, width = 80): string => {
    const words = line.split(' ');
    const reader = new ReplyReader();
    reader.push(utf8(client.askUntilAnswered(command(words.map((word) => `\`${word}\``).join(' ')))));
    return formatterOf(words.map(utf8))(reader.next() ?? expect.fail('no reply'), width).join('\n');
  };
  show(`HELLO ${protocol}`);
  show('VADD s VALUES 2 1 0 withscores SETATTR {"year":1979}');
  show('VADD s VALUES 2 0.3 -0.4 b');
  return show;
}

describe.each(['2', '3'])('a reply in RESP%s', (protocol) => {
  it('has a line for each hit of a search', () => {
    const show = prompt(protocol);
    expect(show('VSIM s ELE withscores')).toBe('1) "withscores"\n2) "b"');
    expect(show('vsim s ele b withscores')).toBe('1) "b"           1\n2) "withscores"  0.8');
    expect(show('VSIM s ELE b WITHATTRIBS WITHSCORES')).toBe(
      '1) "b"           1    (nil)\n2) "withscores"  0.8  {"year": 1979}',
    );
    expect(show('VLINKS s b WITHSCORES')).toBe('1) 1) "withscores"  0.8');
    expect(show('VSIM none ELE b WITHSCORES')).toBe('(empty array)');
    show('VINDEX CREATE i ON default PATH v DIM 9');
    show('SET doc {"tags":[1,2],"v":[1,0,0,0,0,0,0,0,0]}');
    const search = 'VSEARCH i VECTOR 1 1 0 0 0 0 0 0 0';
    expect(show(search)).toBe('1) "doc"  0.7071068  {"tags": [1, 2], "v": [… 9 numbers]}');
    expect(show(`${search} NOCONTENT`)).toBe('1) "doc"  0.7071068');
  });

  it('shows every number of a vector, in wrapped lines', () => {
    const show = prompt(protocol);
    expect(show('VEMB s b')).toBe('[0.3, -0.4]');
    expect(show('VEMB s none')).toBe('(nil)');
    expect(show('READ STALE MAXAGE 9000 REV VEMB s b')).toMatch(/^1\) \(integer\) \d+\n2\) \[0.3, -0.4\]$/);
    const vector = Array.from({ length: 150 }, (_none, at) => Math.fround(Math.sin(at)));
    show(`VADD long VALUES 150 ${vector.join(' ')} e`);
    const text = show('VEMB long e');
    expect(JSON.parse(text).map(Math.fround)).toEqual(vector);
    expect(text).toMatch(/^(.{1,80}\n){20,30}\]$/);
  });

  it('has names and values in two columns', () => {
    const show = prompt(protocol);
    expect(show('VINFO s')).toMatch(/^quant-type {12}int8\n(.{20} {2}\w+\n){14}digest {16}0$/);
    expect(show('VINFO none')).toBe('(nil)');
    expect(show('CONFIG GET timeout save')).toBe('save     ""\ntimeout  "0"');
    expect(show('ACL GETUSER default')).toMatch(/^flags {6}"on" "nopass"\npasswords {2}\(empty array\)\n/);
    expect(show('CLUSTER SHARDS')).toMatch(/^1\) slots {2}0 16383\n {3}nodes {2}1\) id +"0+\d"\n {13}port /);
    show('MSET a 1 aaa {"n":1}');
    expect(show('RANGE a b')).toBe('1) (nil)\n2) "a"    "1"\n   "aaa"  {\n            "n": 1\n          }');
  });

  it('escapes every stored control character', () => {
    const show = prompt(protocol);
    const json = '{"t":"\x9b2J\u202e"}';
    show(`VADD s VALUES 2 1 1 ${HOSTILE} SETATTR ${json}`);
    show(`VINDEX CREATE i ON default PREFIX ${HOSTILE} PATH v DIM 1`);
    show(`SET ${HOSTILE} ${json.replace('{', '{"v":[1],')}`);
    for (const line of [
      'VSIM s ELE b WITHSCORES WITHATTRIBS',
      'VLINKS s b',
      'VSEARCH i VECTOR 1',
      'VINDEX INFO i',
      'RANGE - a',
    ]) {
      expect(show(line), line).toContain('\\x1b[2J\\x07');
      expect(show(line), line).not.toMatch(/[^\P{C}\n]/u);
    }
  });
});
