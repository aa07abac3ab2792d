/** A protocol that shares no code with text or RESP, served by the same session. */
import { expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Connection } from '../../src/io/network.ts';
import type { RequestBatch } from '../../src/kv/operations/request_batch.ts';
import { DEFAULT_BUCKET, type Request } from '../../src/kv/requests/request.ts';
import { errorResult, type Result } from '../../src/kv/requests/result.ts';
import type { ClientCodec } from '../../src/protocol/client_codec.ts';
import type { FoundCommand } from '../../src/protocol/command.ts';
import { loneFrontends } from './lone_frontends.ts';

/** The frame `G k` reads the one-byte key `k`, and `D k` deletes it. Each reply is a JSON array. */
const PAIRS: ClientCodec = {
  newParser(_limits, commands) {
    const input: number[] = [];
    return {
      bucket: DEFAULT_BUCKET,
      dialect: 'resp',
      used: [] as FoundCommand[],
      get unreadBytes() {
        return input.length;
      },
      get heldBytes() {
        return input.length;
      },
      get isEmpty() {
        return input.length === 0;
      },
      push: (bytes) => void input.push(...bytes),
      end: () => null,
      abandon: () => void input.splice(0),
      next() {
        if (input.length < 2) return null;
        const [operation, key] = input.splice(0, 2);
        const isRead = operation === 0x47;
        Object.assign(this, { used: [commands.find(utf8(isRead ? 'GET' : 'DEL'))] });
        const { bucket } = this;
        const request: Request = isRead
          ? { type: 'get', bucket, key: Uint8Array.of(key) }
          : { type: 'delete', bucket, keys: [Uint8Array.of(key)] };
        return { verb: 'ask', request, form: 'plain', waitMs: 0 };
      },
    };
  },
  write(reply, _style, retry) {
    if (reply.type === 'error') return utf8(JSON.stringify([reply.code, retry]));
    return utf8(
      JSON.stringify(reply.type === 'bulk' && reply.value ? [fromUtf8(reply.value)] : [reply.type]),
    );
  },
};

function connect(execute: (request: Request) => Result) {
  const seen = { runs: [] as string[][], written: '' };
  const route = (run: RequestBatch, done: (results: readonly Result[]) => void): void => {
    seen.runs.push(run.map(({ type }) => type));
    done(run.map(execute));
  };
  const write = (bytes: Uint8Array): void => {
    seen.written += fromUtf8(bytes);
  };
  const { clients, openSession } = loneFrontends(() => {}, { route });
  return {
    seen,
    clients,
    session: openSession({ bufferedBytes: 0, write } as unknown as Connection, PAIRS),
  };
}

it('batches commands, orders replies and keeps statistics for a custom codec', () => {
  const { seen, clients, session } = connect((request) =>
    request.type === 'get' ? { type: 'value', value: request.key } : { type: 'count', count: 1 },
  );
  session.onData(utf8('GaGbDaG'));
  session.onData(utf8('c'));
  expect(seen).toEqual({
    runs: [['get', 'get', 'delete'], ['get']],
    written: '["a"]["b"]["integer"]["c"]',
  });
  expect(clients.statistics.all.map(({ name, durations }) => `${name} ${durations.count}`)).toEqual([
    'get 3',
    'del 1',
  ]);
});

it('tells a custom codec the error code, and whether a retry is safe', () => {
  const { seen, session } = connect(() => errorResult('unavailable', 'no leader'));
  session.onData(utf8('DaG'));
  session.onData(utf8('a'));
  expect(seen.written).toBe('["unavailable","unsafe"]["unavailable","now"]');
});
