/** Channel rules. */
import { describe, expect, it } from 'vitest';
import { applyRules, formatUsers, parseUsers } from '../../src/access/user.ts';
import { ShardRig } from '../shards/rig.ts';

const denied = (name: string) => `-NOPERM this user has no permissions to access the '${name}' channel`;

function withUser(rules: string) {
  const rig = new ShardRig(3);
  const admin = rig.client(1);
  expect(admin.ask(`ACL SETUSER ann on nopass ~* +@all ${rules}`.trim())).toBe('OK');
  const logIn = () => {
    const client = rig.client(2);
    expect(client.ask('AUTH ann x')).toBe('OK');
    return client;
  };
  return { rig, admin, logIn };
}

describe('channel rules', () => {
  it('give a new user no channels', () => {
    expect(withUser('').logIn().ask('PUBLISH c x')).toBe(denied('c'));
  });

  it('apply to commands, transactions and scripts, and show in ACL', () => {
    const { rig, admin, logIn } = withUser('&News.* &b');
    const ann = logIn();
    expect(
      ann.pipeline(
        'PUBLISH News.1 x',
        'SPUBLISH news.1 x',
        'SUBSCRIBE b c',
        'PSUBSCRIBE News.1*',
        'PUBSUB NUMSUB b',
      ),
    ).toEqual([0, denied('news.1'), denied('c'), denied('News.1*'), ['b', 0]]);
    expect(ann.pipeline('MULTI', 'PUBLISH m x', 'EXEC')).toEqual([
      'OK',
      denied('m'),
      expect.stringMatching(/^-EXECABORT/),
    ]);
    const script = "return redis.call('PUBLISH', ARGV[1], 'x')";
    expect(ann.pipeline(['EVAL', script, '0', 'b'], ['EVAL', script, '0', 's'])).toEqual([0, denied('s')]);
    expect(ann.ask('PSUBSCRIBE News.*')).toEqual(['psubscribe', 'News.*', 1]);
    expect(rig.client(2).ask('ACL LOG 1')[0].slice(2, 8)).toEqual([
      'reason',
      'channel',
      'context',
      'lua',
      'object',
      's',
    ]);
    expect(admin.ask('ACL GETUSER ann')).toContain('&News.* &b');
    expect(admin.ask('ACL LIST')).toEqual([
      'user ann on nopass ~* resetchannels &News.* &b allbuckets +@all',
      'user default on nopass ~* &* allbuckets +@all',
    ]);
  });

  it('close the subscribers that lose a channel, and only those', () => {
    const { rig, admin, logIn } = withUser('allchannels');
    const clients = [
      'SUBSCRIBE a1',
      'PSUBSCRIBE a*',
      'PING',
      'SUBSCRIBE b',
      'SSUBSCRIBE b',
      'PSUBSCRIBE a1*',
    ].map((line) => {
      const client = logIn();
      client.ask(line);
      return client;
    });
    admin.ask('ACL SETUSER ann resetchannels &a*');
    rig.run(300);
    expect(clients.map(({ raw }) => raw.isClosed)).toEqual([false, false, false, true, true, true]);
  });
});

describe('stored users', () => {
  it.each([
    ['~* allbuckets', ['*']],
    ['%R~* %W~** allbuckets', ['*']],
    ['%R~* allbuckets', []],
    ['~a* allbuckets', []],
    ['~* resetbuckets bucket:a', []],
  ])(
    'from before channel rules, with %s, have the channels %j and are stored unchanged',
    (rules, channels) => {
      const stored = `user ann on nopass ${rules} +@all`;
      expect(parseUsers(stored).get('ann')?.channels).toEqual(channels);
      expect(formatUsers(parseUsers(stored))).toBe(stored);
    },
  );

  it.each(['~*', '~* &News.*', '~a &*', '&*'])('keep %s when they are stored', (rules) => {
    const user = applyRules('ann', ['+@all', ...rules.split(' ')]);
    const stored = formatUsers(new Map([['ann', user]]));
    expect(parseUsers(stored).get('ann')).toEqual(user);
  });
});
