/** Gives a talk a bucket or a key of its own, and removes it afterwards. */

import { type TalkRow, talk } from '../talk.ts';
import { isExclusive, isQuiet } from './conditions.ts';

const bucketCount = (): { value: number } => ({ value: 0 });

/** The check gets a new connection. By default, the bucket has a name that nothing has used. */
export function inOwnBucket(check: TalkRow['check'], name?: string): TalkRow['check'] {
  return (first) => {
    const t = first.as(`owner@${first.line.entrance.node || 'proxy'}`);
    const bucket = name ?? `own${++t.harness.once(bucketCount).value}`;
    try {
      t.expect('OK', ['USE', bucket]);
      check(t);
      t.expect('OK', ['DROP', 'BUCKET', bucket]);
    } finally {
      t.line.leave();
    }
  };
}

/** Like `inOwnBucket`, but only without faults and other work. Every error is then an answer. */
export function exclusively(check: TalkRow['check']): TalkRow['check'] {
  return (t) => {
    if (isExclusive(t)) inOwnBucket(check)(t);
  };
}

/** A talk whose subject no fault concerns. It runs in the scratch database, and the key is deleted afterwards. */
export function talkAbout(key: string, syntax: string, check: TalkRow['check']): TalkRow {
  return talk(syntax, (first) => {
    if (!isQuiet(first)) return;
    const t = first.aside();
    check(t);
    t.ask(['DEL', key]);
  });
}
