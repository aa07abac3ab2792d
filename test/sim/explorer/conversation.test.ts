/** Runs an explorer's conversation against a stand-in server: right replies pass, and wrong ones are reported. */
import { beforeEach, describe, expect, it } from 'vitest';
import { ownBuckets } from '../../../sim/world/explorer/buckets.ts';
import { Conversation } from '../../../sim/world/explorer/conversation.ts';
import { EntryLog } from '../../../sim/world/explorer/entry_log.ts';
import { Judge } from '../../../sim/world/explorer/judge.ts';
import { ReplyReader } from '../../../src/client/reply_reader.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import type { Write } from '../../../src/kv/request.ts';
import { decodeWrite, encodeWrite } from '../../../src/kv/write_codec.ts';

const START_MS = 1_700_000_000_000;
const BUCKETS = ownBuckets(1, 0);
const bucket = BUCKETS.main;

let committed = 0;
let log: EntryLog;
let conversation: Conversation;

function commit(write: Write, timeMs = START_MS): void {
  const payload = encodeWrite(write, timeMs);
  log.note(++committed, 1, payload, decodeWrite(payload));
}

/** Returns what is wrong with the reply, or null. */
function hear(command: string, reply: string, askedAt = committed): string | null {
  const reader = new ReplyReader();
  reader.push(utf8(`${reply}\r\n`));
  const heard = reader.next();
  if (heard === null) throw new Error(`${reply} is no reply`);
  const words = command.split(' ').map((word) => conversation.resolve(word));
  return conversation.take({ as: 'text', words }, heard, { askedAt, answeredAt: committed }, 'none');
}

beforeEach(() => {
  committed = 0;
  log = new EntryLog((index) => (index <= committed ? 1 : null));
  conversation = new Conversation(new Judge(log, BUCKETS), BUCKETS);
  expect(hear('USE <main>', '+OK')).toBeNull();
});

describe("the check of a client's commands and replies", () => {
  it('expects a read to return the value of the last write', () => {
    commit({ type: 'set', bucket, key: utf8('k'), value: utf8('v') });
    expect(hear('SET k v', '+OK')).toBeNull();
    expect(hear('GET k', '$1\r\nv')).toBeNull();
    expect(hear('GET k', '$1\r\nw')).toBe("was answered 'w', and not 'v'");
    expect(hear('STRLEN k', ':2')).toBe('was answered 2, and not 1');
  });

  it('rejects an acknowledged write that was committed differently or not at all', () => {
    expect(hear('SET k v', '+OK')).toContain('is not committed');
    commit({ type: 'set', bucket, key: utf8('k'), value: utf8(' v') });
    expect(hear('SET k v', '+OK')).toContain('has become entry 1');
  });

  it('accepts a key as either present or expired only if it may have expired during the read', () => {
    const expiry = { type: 'after', ms: 100 } as const;
    const set = { type: 'set-if', bucket, key: utf8('k'), value: utf8('v'), expiry } as const;
    commit({ ...set, condition: { type: 'always' }, answer: 'status' });
    expect(hear('PSETEX k 100 v', '+OK')).toBeNull();
    expect(hear('EXISTS k', ':0')).toBe('was answered 0, and not 1');
    const before = committed;
    commit({ type: 'tick' }, START_MS + 200);
    expect(hear('EXISTS k', ':1', before)).toBeNull();
    expect(hear('EXISTS k', ':0', before)).toBeNull();
    expect(hear('EXISTS k', ':1', before)).toBe('was answered 1, and not 0');
  });

  it('expects a transaction to be conditional on the watched revisions', () => {
    expect(hear('WATCH k', '+OK')).toBeNull();
    expect(hear('MULTI', '+OK')).toBeNull();
    expect(hear('GET k', '+QUEUED')).toBeNull();
    const guard = { type: 'revision', bucket, key: utf8('k'), is: '=' } as const;
    const get = { type: 'get', bucket, key: utf8('k') } as const;
    commit({ type: 'transaction', guards: [{ ...guard, revision: 1 }], success: [get], failure: [] });
    expect(hear('EXEC', '*-1')).toContain('has become entry 1');
  });

  it('expects a malformed command to be refused, along with its transaction', () => {
    expect(hear('SETNX k', '+OK')).toContain('was answered');
    expect(hear('WATCH', "-ERR wrong number of arguments for 'WATCH'")).toBeNull();
    expect(hear('MULTI', '+OK')).toBeNull();
    expect(hear('EXEC', '*0')).toContain('and not !Transaction discarded');
  });
});
