import { describe, expect, it } from 'vitest';
import { ServerRig } from '../server/rig.ts';
import { command, oneLine, sections } from './transcript.ts';

describe('a follower answers as Redis does', () => {
  it.each(sections())('%s', (_name, lines) => {
    const rig = new ServerRig(3);
    const client = rig.connect((rig.leader() % 3) + 1);
    client.askUntilAnswered(command('HELLO 3'));
    const asked = lines.map((line) => line.split('  => ')[0]);
    expect(asked.map((line) => `${line}  => ${oneLine(client.askUntilAnswered(command(line)))}`)).toEqual(
      lines,
    );
  });
});
