/** Planted bugs in the targets of the change stream, and in the reader of an export. */
import type { Mutant } from '../mutant.ts';

const REDIS = 'src/changes/redis';
const KAFKA = 'src/changes/kafka/kafka_target.ts';
const FILE = 'src/changes/file_target.ts';

export const TARGET_MUTANTS: readonly Mutant[] = [
  {
    name: 'redis-target-repeats-a-multi',
    what: 'the Redis target sends events again whose EXEC has lost its reply',
    file: `${REDIS}/redis_target.ts`,
    find: '      if (handled.has(event)) return false;\n',
    replace: '',
  },
  {
    name: 'redis-target-shows-halves',
    what: 'the Redis target leaves out the parts of a transaction that their shards have not executed',
    file: `${REDIS}/redis_target.ts`,
    find: "        this.#add(event, 'early');\n",
    replace: '',
  },
  {
    name: 'redis-target-watches-no-mark',
    what: 'a late MULTI of an earlier connection is executed',
    file: `${REDIS}/redis_mark.ts`,
    find: "['WATCH', MARK], ['GET', MARK]",
    replace: "['GET', MARK], ['GET', MARK]",
  },
  {
    name: 'file-target-keeps-zeros',
    what: 'the file target keeps the lines after the zeros that a power cut has left',
    file: FILE,
    find: 'yield* rewriteUpToZero(file, this.#confirmedBytes ?? file.size())',
    replace: 'file.size()',
  },
  {
    name: 'file-target-confirms-unsynced',
    what: 'the file target confirms lines that no sync has covered',
    file: FILE,
    find: '    this.#sync();\n    yield* this.#until(() => !this.#isSyncing);\n',
    replace: '',
  },
  {
    name: 'kafka-target-skips-a-large-batch',
    what: 'the Kafka target drops the first message of a batch that was too large',
    file: KAFKA,
    find: '      this.#batchBytesMax = bytes >> 1;\n      return 0;',
    replace: '      this.#batchBytesMax = bytes >> 1;\n      return 1;',
  },
  {
    name: 'kafka-target-counts-batches',
    what: "the Kafka target counts a producer's batches in place of its messages",
    file: KAFKA,
    find: 'this.#produced += to - from;',
    replace: 'this.#produced += 1;',
  },
  {
    name: 'kafka-target-compacts-members',
    what: 'the Kafka target sends changes of members to a compacted topic',
    file: KAFKA,
    find: "(event.continues || (event.op === 'update' && event.after === null))",
    replace: 'event.continues',
  },
  {
    name: 'export-mixes-databases',
    what: "an export's page of strings goes on into the next database",
    file: 'src/tools/exchange/instant_reader.ts',
    find: ' || stream.bucket !== bucket',
    replace: '',
  },
  {
    name: 'export-drops-its-last-strings',
    what: 'an export lacks the strings after its last full page',
    file: 'src/tools/exchange/instant_reader.ts',
    find: '    if (entries.length > 0) yield { bucket, records: entries };\n',
    replace: '',
  },
  {
    name: 'line-lacks-old-expiry',
    what: "a line has the key's new expiry as its old one",
    file: 'src/changes/event_json.ts',
    find: '{event.expiresBeforeMs}',
    replace: '{event.expiresAtMs}',
  },
];
