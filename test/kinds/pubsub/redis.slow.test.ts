/** Three connections send the same random commands to Redis 8 and to three simulated nodes. Each must get the same bytes. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, it } from 'vitest';
import { format } from '../../../sim/database/world/clients/dialect.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { runs } from '../../long.ts';
import { ShardRig } from '../../shards/rig.ts';
import { HAS_REDIS_8, type Parsed, parseReplies, sorted, useRedis } from '../beside_redis.ts';

const CHANNELS = ['a', 'ab', 'b', 'c.1', 'long'.repeat(20)];
const PATTERNS = ['*', 'a*', '?', '[ab]*', 'c.1', '[^a]*', 'a\\b'];
/** A PING with this text follows each step, so that its end is known. */
const END = 'end-of-step';

function drawStep(random: SimRandom, isSubscribed: boolean): string[][] {
  const some = (names: string[]) => Array.from({ length: random.below(4) }, () => random.pick(names));
  const publish = () => [
    random.pick(['PUBLISH', 'SPUBLISH']),
    random.pick(CHANNELS),
    'm'.repeat(random.below(4) ** 9),
  ];
  const script = (verb: string) => [
    verb,
    "redis.call(ARGV[1], ARGV[2], ARGV[3]) return 'done'",
    '0',
    ...publish(),
  ];
  const steps = [
    [['SUBSCRIBE', ...some(CHANNELS)]],
    [['PSUBSCRIBE', ...some(PATTERNS)]],
    [['SSUBSCRIBE', ...some(CHANNELS)]],
    [['UNSUBSCRIBE', ...some(CHANNELS)]],
    [['PUNSUBSCRIBE', ...some(PATTERNS)]],
    [['SUNSUBSCRIBE', ...some(CHANNELS)]],
    [publish()],
    [publish()],
    [publish().slice(0, random.below(3) + 1)],
    [['PUBSUB', random.pick(['CHANNELS', 'SHARDCHANNELS']), ...some(PATTERNS).slice(2)]],
    [['PUBSUB', random.pick(['NUMSUB', 'SHARDNUMSUB', 'NUMPAT']), ...some(CHANNELS)]],
    [random.pick([['PING'], ['PING', 'x'], ['GET', 'k'], ['CLIENT', 'GETNAME'], ['PUBSUB']])],
    [['RESET']],
    [['RESET'], ['HELLO', '3']],
    [script(random.pick(['EVAL', 'EVAL_RO']))],
    // Redis sends a connection's own messages after its reply to EXEC.
    ...(isSubscribed ? [] : [[['MULTI'], publish(), script('EVAL'), ['GET', 'k'], publish(), ['EXEC']]]),
  ];
  return random.pick(steps);
}

/** Removes what Redis leaves to chance: the order of listed channels, of matching patterns, and of a bare UNSUBSCRIBE. */
function normalize([verb, second]: string[], text: string): Parsed[] {
  const replies = parseReplies(text).map((reply) => {
    if (typeof reply === 'string') return reply.replace(/(read-only scripts\.).*/, '$1');
    if (reply[0] === '%') return 'hello';
    return /CHANNELS/.test(second) ? sorted(reply) : reply;
  });
  if (/UNSUBSCRIBE/.test(verb) && second === undefined) return [sorted(['*', ...replies.flat()])];
  const isByPattern = (reply: Parsed): boolean => reply[1] === '$pmessage';
  // Redis sends a connection's own messages after the reply, and a node may send them before it.
  const isOwn = (reply: Parsed): boolean => /^(EVAL|S?PUBLISH)$/.test(verb) && reply[0] === '>';
  const rest = replies.filter((reply) => !isByPattern(reply));
  return [
    sorted(['*', ...replies.filter(isByPattern)]),
    ...rest.filter(isOwn),
    ...rest.filter((one) => !isOwn(one)),
  ];
}

describe.skipIf(!HAS_REDIS_8)('pub/sub answers as in Redis 8', () => {
  const path = useRedis();

  it.each(Array.from({ length: runs(2) }, (_none, seed) => seed))('seed %i', async (seed) => {
    const random = new SimRandom(`pubsub ${seed}`);
    const rig = new ShardRig(3);
    const clients = [1, 2, 3].map((id) => ({
      ours: rig.connect(id),
      theirs: connect(path()).setEncoding('utf8'),
      isSubscribed: false,
    }));
    for (let step = 0; step < 300; step++) {
      const sender = random.pick(clients);
      const commands = drawStep(random, sender.isSubscribed);
      const [[verb]] = commands;
      if (verb === 'RESET' || /^.?SUBSCRIBE/.test(verb)) sender.isSubscribed = verb !== 'RESET';
      for (const client of [sender, ...clients.filter((one) => one !== sender)]) {
        const own = client === sender ? commands : [];
        const input = [...own, ['PING', END]].map((words) => format(words, 'resp')).join('');
        client.theirs.write(input);
        let theirs = '';
        while (!theirs.endsWith(`${END}\r\n`)) {
          const chunk = client.theirs.read();
          if (chunk === null) await once(client.theirs, 'readable');
          else theirs += chunk;
        }
        const ours = client.ours.ask(input, client === sender ? 60 : 10);
        const words = own[0] ?? [];
        expect(normalize(words, ours), `${step}: ${commands.join('; ').slice(0, 200)}`).toEqual(
          normalize(words, theirs),
        );
      }
    }
    for (const { theirs } of clients) await theirs.end(format(['QUIT'], 'resp')).toArray();
  });
});
