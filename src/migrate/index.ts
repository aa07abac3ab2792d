/**
 * The meaning of what earlier releases stored, and of what the last release still sends during an upgrade. Nothing here is ever
 * written anew. Loading this module installs the kinds, and then each file's old requests. Only the code that opens a store or
 * replays a log imports it.
 *
 * A request that still has a successor is an old form of it (`old_form.ts`). One that has none declares its own type here, and is
 * installed with `installOperation`.
 */

import '../kinds/index.ts';
import './drops.ts';
import './json/index.ts';
import './json/note_unmarked.ts';
import './keyspace.ts';
import './pops.ts';
import './restore.ts';
import './search/direct_lists.ts';
import './search/first_rules.ts';
import './streams.ts';
import './strings.ts';
import './time_series/buckets_as_read.ts';
import './vectors/index.ts';
