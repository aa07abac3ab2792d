import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { ShardRig } from '../../shards/rig.ts';
import { ask, command, RawDriver } from './raw_driver.ts';

const subscribe = ask('subscribe', { channels: [utf8('c')] });
const credit = (id: number) => ask('credit', { responses: 1 }, { id });
const messages = (...payloads: string[]) => ({
  messages: { messages: payloads.map((payload) => ({ channel: 'c', payload })) },
});

function prepare(nodes: number) {
  const rig = new ShardRig(nodes);
  const driver = new RawDriver(rig, 1);
  const id = driver.send(subscribe);
  expect(driver.next(id)).toEqual(messages());
  return { rig, driver, id };
}

describe("a driver's subscription", () => {
  it('keeps the messages of any node until it has credit, and ends with a cancel or its connection', () => {
    const { rig, driver, id } = prepare(3);
    const publisher = new RawDriver(rig, 2);
    const publish = (payload: string) => publisher.call(command(`PUBLISH c ${payload}`)).reply.integer;
    expect(['1', '2', '3'].map(publish)).toEqual([1, 1, 1]);
    rig.run(100);
    expect([driver.poll(id), driver.poll(id)]).toEqual([messages('1'), undefined]);
    driver.send(credit(id));
    expect(driver.next(id)).toEqual(messages('2', '3'));
    driver.call(subscribe);
    driver.send(ask('cancel', {}, { id }));
    rig.run(100);
    expect(publish('4')).toBe(1);
    driver.connection.close();
    rig.run(100);
    expect(publish('5')).toBe(0);
  });

  it('ends, without its connection, when too much waits', () => {
    const { driver, id } = prepare(1);
    const publish = ask('command', { words: [utf8('PUBLISH'), utf8('c'), new Uint8Array(11 * 2 ** 20)] });
    driver.call(command('PUBLISH c first'));
    for (let count = 0; count < 3; count++) driver.call(publish);
    expect(driver.next(id)).toEqual(messages('first'));
    expect(driver.next(id).error).toMatchObject({ code: 'OVERLOADED', retryable: true });
    expect(driver.call(command('PUBLISH c last')).reply.integer).toBe(0);
  });

  it('makes its connection one of the type pubsub', () => {
    const { rig, driver, id } = prepare(1);
    const admin = new RawDriver(rig, 1);
    const listed = () => admin.call(command('CLIENT LIST TYPE pubsub')).reply.text;
    const other = driver.send(ask('subscribe', { channels: [utf8('a*'), utf8('b*')], patterns: true }));
    driver.next(other);
    expect(listed()).toMatch(/^id=.* flags=P .* sub=1 psub=2 .*\n$/);
    for (const one of [id, other]) driver.send(ask('cancel', {}, { id: one }));
    rig.run(10);
    expect(listed()).toBe('');
    driver.call(subscribe);
    expect(admin.call(command('CLIENT KILL TYPE pubsub')).reply.integer).toBe(1);
    rig.run(10);
    expect(driver.isClosed).toBe(true);
  });

  it('ends when its node is cut off', () => {
    const { rig, driver, id } = prepare(3);
    rig.crash(2);
    rig.crash(3);
    expect(driver.next(id).error).toMatchObject({ code: 'UNAVAILABLE', retryable: true });
  });
});
