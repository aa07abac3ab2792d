/** Readers that come back between the other steps: one follows the feed, and one scans in short pages. */

import { DATABASES } from '../../../model/command.ts';
import { CursorReader } from '../../../world/audit/cursor_reader.ts';
import { FeedReader } from '../../../world/audit/feed_reader.ts';
import type { Harness } from '../../run/harness.ts';
import { type Topic, talk } from '../talk.ts';

const feedReader = ({ state }: Harness): FeedReader => new FeedReader(state);
const cursorReader = ({ state }: Harness): CursorReader => new CursorReader(state);
/** A long scan or a waiting feed goes on beside the next steps. */
const PAGE_MS = 4;

/** Each takes one step. */
export function follow(harness: Harness): void {
  const { state } = harness;
  state.hasFollowers = true;
  harness.once(feedReader).step();
  harness.once(cursorReader).step();
  state.world.advance(PAGE_MS);
}

export const FOLLOWERS: Topic = {
  name: 'followers',
  slots: {},
  rows: [
    talk('(FEED|SCAN)', ({ harness, state, args }) => {
      state.hasFollowers = true;
      (args.has('FEED') ? harness.once(feedReader) : harness.once(cursorReader)).step();
      state.world.advance(PAGE_MS);
    }),
    // Its cursor stays open.
    talk('SCAN ONCE', (t) => t.aside(DATABASES[0]).ask(['SCAN', '0', 'COUNT', '1'])),
  ],
};
