import { describe, expect, it } from 'vitest';
import { type Cluster, DriverError } from '../../../src/client/index.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import type { ValueInit } from '../../../src/wire/encoders.ts';
import { Stage } from './stage.ts';

const BYTES = Uint8Array.from(utf8('no json'));
const DATA: ValueInit = { kind: { case: 'data', value: BYTES } };
const SCORE: ValueInit = { kind: { case: 'real', value: 2 } };
const list = (...items: ValueInit[]): ValueInit => ({ kind: { case: 'list', value: { items } } });
const jobs = (db: Cluster) => db.bucket('b', { values: 'json' });

async function errorOf(value: ValueInit, call: (db: Cluster) => Promise<unknown>): Promise<unknown> {
  const stage = new Stage();
  stage.onRequest = ({ answer }) => answer({ case: 'reply', value });
  return stage.until(call(await stage.connect())).catch((error) => error);
}

describe('a result that does not decode', () => {
  it.each<[string, ValueInit, (db: Cluster) => Promise<unknown>, unknown]>([
    ['popFront', DATA, (db) => jobs(db).list('q').popFront(), BYTES],
    ['waitPopBack', list(DATA, DATA), (db) => jobs(db).list('q').waitPopBack(1), BYTES],
    ['popMin', list(DATA, SCORE), (db) => jobs(db).sortedSet('q').popMin(), { member: BYTES, score: 2 }],
    ['command', list(DATA, DATA), (db) => db.command(['SPOP', 'q', 2], { values: 'json' }), [BYTES, BYTES]],
  ])('is in the error of %s', async (_name, reply, call, undecoded) => {
    const error = await errorOf(reply, call);
    expect(error).toBeInstanceOf(DriverError);
    expect(error).toMatchObject({ code: 'ENCODING', mayHaveApplied: true, undecoded });
  });

  it("has a custom encoding's error as its cause", async () => {
    const cause = new SyntaxError('bad');
    const decode = (): string => {
      throw cause;
    };
    const error = await errorOf(DATA, (db) =>
      db
        .bucket('b', { values: { encode: utf8, decode } })
        .list('q')
        .popBack(),
    );
    expect(error).toMatchObject({ code: 'ENCODING', cause, undecoded: BYTES });
  });

  it('is a bigint if it is too large for a number', async () => {
    const sum: ValueInit = { kind: { case: 'integer', value: 2n ** 60n + 1n } };
    const error = await errorOf(sum, (db) => jobs(db).hash('h').increment('f', 1));
    expect(error).toBeInstanceOf(DriverError);
    expect(error).toMatchObject({ code: 'INVALID', mayHaveApplied: true, undecoded: 2n ** 60n + 1n });
  });

  it('claims no effect for a read', async () => {
    const error = await errorOf(DATA, (db) => jobs(db).list('q').get(0));
    expect(error).toMatchObject({ code: 'ENCODING', undecoded: BYTES });
    expect(error).not.toHaveProperty('mayHaveApplied', true);
  });
});
