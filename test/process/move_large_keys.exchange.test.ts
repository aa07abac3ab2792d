/** The pause of `--finish` with large keys that clients write until it begins. */
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { contentOf, EXPIRY, linkTo, RealRedis, range } from '../exchange/real_redis.ts';
import { until } from '../jobs/failover_run.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { IS_LONG } from '../long.ts';
import { caughtUp, expectFinishWithoutRepair, nodeFlag, startFollower, useNode } from './moving.ts';

const VALUE = 'v'.repeat(200);
const commands = (text: string): string[][] => text.split(/;\s*/).map((command) => command.split(' '));

async function startFilled(members: number): Promise<RealRedis> {
  const redis = await RealRedis.start();
  for (const at of range(members)) {
    const name = `${at}${VALUE}`;
    await redis.link.ask(
      commands(`ZADD zset ${at / 10} ${name}; SADD set ${name}; HSET hash ${at} ${VALUE}; RPUSH list ${name};
      XADD stream ${at}-1 f ${VALUE}; APPEND string ${name}`),
    );
  }
  await redis.link.ask(
    commands(`XGROUP CREATE stream g 0; PEXPIREAT zset ${EXPIRY}; HPEXPIREAT hash ${EXPIRY} FIELDS 1 7`),
  );
  return redis;
}

/** Sends writes until the work has ended. */
async function whileWriting(
  redis: RealRedis,
  writes: (round: number) => string,
  work: () => Promise<void>,
): Promise<void> {
  const link = linkTo([redis.port], 'default', 'off');
  let isWriting = true;
  const writing = (async () => {
    // The sleep only bounds the load.
    for (let round = 0; isWriting; await sleep(25)) await link.ask(commands(writes(round++)));
  })();
  await work().finally(() => {
    isWriting = false;
  });
  await writing;
}

describe.skipIf(!HAS_REDIS_8)('the finish of a move with large keys', () => {
  const node = useNode();
  const flagsFor = ({ url }: RealRedis) => ['--from', url, ...nodeFlag(node())];

  it('forecasts the pause, and in it reads less than any one of them holds', async () => {
    const members = IS_LONG ? 20_000 : 4000;
    const redis = await startFilled(members);
    const writes = (
      at: number,
    ) => `ZINCRBY zset 0.1 m${at % 9}; ZADD zset GT ${at} n${at}; ZPOPMIN zset; EXPIRE zset 9000;
      ZRANGESTORE top zset 0 1; GEOADD zset 1 2 g${at}; SADD set ${at}; SPOP set; HINCRBYFLOAT hash n 1; HSETEX hash EX 9000 FIELDS 1 f${at} v;
      LPUSH list ${at}; RPOP list; LMOVE list list LEFT RIGHT; XADD stream MAXLEN ~ 999999 * f v;
      XREADGROUP GROUP g c COUNT 1 STREAMS stream >; XACK stream g ${at}-1; SETBIT string ${at} 1; APPEND string x; BITFIELD string INCRBY u8 #9000 1`;
    const finisher = startFollower(flagsFor(redis), '--finish');
    await whileWriting(redis, writes, () =>
      until(() => expect(finisher.errors).toContain('pause the writers now')),
    );
    await redis.link.ask(commands(`${writes(members)}; CONFIG RESETSTAT`));
    await expectFinishWithoutRepair(finisher);
    const sentBytes = Number(/total_net_output_bytes:(\d+)/.exec(await redis.text('INFO', 'stats'))?.[1]);
    expect(sentBytes).toBeLessThan(members * VALUE.length);
    expect(finisher.errors).toMatch(/expect a pause of about \d+ s\n.*pause the writers now/s);
    expect(await contentOf(linkTo(node().ports))).toEqual(await contentOf(redis.link));
  });

  it('finds a difference that no write has touched in a busy key, and announces its repair', async () => {
    const redis = await startFilled(500);
    startFollower(flagsFor(redis));
    await caughtUp(node(), redis);
    await linkTo(node().ports).ask(
      commands(`ZINCRBY zset 1 250${VALUE}; SADD set extra; HSET hash 250 wrong; LSET list 250 wrong;
      XGROUP SETID stream g 9; SETRANGE string 50000 wrong`),
    );
    const writes = (at: number) =>
      `ZINCRBY zset 1 m; SADD set ${at}; HINCRBY hash n 1; LPUSH list ${at}; XADD stream * f v; APPEND string x`;
    const finisher = startFollower(flagsFor(redis), '--finish');
    await whileWriting(redis, writes, () =>
      until(() => expect(finisher.errors).toMatch(/copied whole in it|key 'zset'/)),
    );
    finisher.send('');
    expect(await finisher.exitCode).toBe(0);
    expect(await contentOf(linkTo(node().ports))).toEqual(await contentOf(redis.link));
  });

  it('compares all of a string whose copy may have expired just before Redis prolonged it', async () => {
    const redis = await RealRedis.start();
    await redis.link.ask(commands('SETBIT bits 0 1; SETBIT bits 1048575 0; EXPIRE bits 300'));
    const finisher = startFollower(flagsFor(redis), '--finish');
    await until(() => expect(finisher.errors).toContain('pause the writers now'));
    await linkTo(node().ports).ask(commands('DEL bits'));
    await redis.link.ask(commands(`SETBIT bits 1048576 1; PEXPIREAT bits ${EXPIRY}`));
    finisher.send('');
    expect(await finisher.exitCode).toBe(0);
    expect(await linkTo(node().ports).ask(commands('BITCOUNT bits'))).toMatchObject([{ value: 2 }]);
  });

  it('compares the parts that were written last, and keys that were replaced', async () => {
    const redis = await startFilled(500);
    const finisher = startFollower(flagsFor(redis), '--finish');
    await until(() => expect(finisher.errors).toContain('pause the writers now'));
    await linkTo(node().ports).ask(
      commands(`ZADD zset 5 m; HSET hash n 5; LSET list 0 wrong; SETRANGE string 50000 wrong;
      SREM set 9${VALUE}; SADD set wrong; XADD stream 900-1 f wrong`),
    );
    await redis.link.ask(
      commands(`ZINCRBY zset 1 m; HINCRBY hash n 1; LMOVE list list LEFT RIGHT; BITFIELD string INCRBY u8 #50000 1;
      SUNIONSTORE set set; XADD stream 900-1 f v`),
    );
    finisher.send('');
    expect(await finisher.exitCode).toBe(0);
    expect(finisher.errors).toContain('copied 6 keys again');
    expect(await contentOf(linkTo(node().ports))).toEqual(await contentOf(redis.link));
  });
});
