/** EXPORTS: the commands with which `envelopedb export` reads all keys as they were at one instant. */

import { describeDenial } from '../../../access/rights.ts';
import { rightsRules } from '../../../access/user.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { integerIn, isWord } from '../../../protocol/arguments.ts';
import { family } from '../../../protocol/definition.ts';
import { EXPORT_LOST } from '../../../protocol/export_stream.ts';
import { task } from '../../../protocol/node_commands.ts';
import { codedReply, errorReply, OK, replyOf, SYNTAX_ERROR } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { routeAside } from '../../cluster/pipeline.ts';
import { feature } from '../feature.ts';
import { OpenExports } from './open_exports.ts';

const READS = {
  access: 'read',
  categories: ['read', 'keyspace'],
  isRepeatable: true,
  showsKeys: true,
} as const;

export const EXPORTS = feature({
  needs: ['options', 'bus', 'shards', 'pieces'],
  start: ({ options, bus, pieces }) => ({ exports: new OpenExports(options, bus, pieces) }),
  commands: {
    EXPORTS: {
      ...family('read', {
        OPEN: task('exports|open', { ...READS, users: 'current' }, 2),
        READ: task('exports|read', READS, 4),
        CLOSE: task('exports|close', READS, 2),
      }),
      group: 'keyspace',
      help: [
        'OPEN BUCKET|DATABASES prefix | READ node id shard piece | CLOSE node id',
        'All keys at one instant, encoded for envelopedb export',
      ],
    },
  },
  tasks: {
    /** Answers the node that knows the export, its id there, and the number of shards. */
    'exports|open'([scope, prefix], client, { options, shards, exports }, done) {
      const { rights, parser } = client;
      const of = isWord(scope, 'BUCKET') ? parser.bucket : null;
      if (rights === null || (of === null && !isWord(scope, 'DATABASES'))) return done(SYNTAX_ERROR);
      const denial = of === null ? null : rights.check({ verb: 'use', bucket: of }, []);
      if (denial !== null) return done(codedReply('NOPERM', describeDenial(denial)));
      const owner = ownerOf(client);
      const read = rights.restrict({ type: 'export-keys', of, prefix: prefix.slice(), inPieces: true });
      routeAside(shards, read, (result) =>
        done(
          result.type === 'pieces'
            ? replyOf([options.id, exports.add(owner, result.sources), result.sources.length])
            : plainAnswer(result),
        ),
      );
    },
    /** Answers the next bytes of a shard's stream. Pieces count from 1, and the latest may be asked for again. */
    'exports|read'(args, client, { exports }, done) {
      const numbers = numbersIn(args);
      if (numbers === null) return done(SYNTAX_ERROR);
      const [node, id, shard, number] = numbers;
      exports.read(node, { id, owner: ownerOf(client), shard, number }, (bytes) =>
        done(bytes === null ? errorReply(EXPORT_LOST) : replyOf(bytes)),
      );
    },
    'exports|close'(args, client, { exports }, done) {
      const numbers = numbersIn(args);
      if (numbers !== null) exports.close(numbers[0], numbers[1], ownerOf(client));
      done(numbers === null ? SYNTAX_ERROR : OK);
    },
  },
  on: { stopping: ({ exports }) => exports.stop() },
});

/** Only the user who has opened an export may read it, and only with the same rights. */
function ownerOf({ rights, userName }: ClientState): string {
  return JSON.stringify([userName, rights && rightsRules(rights.user)]);
}

function numbersIn(args: readonly Uint8Array[]): number[] | null {
  const numbers = args.flatMap((word) => integerIn(word, 0, Number.MAX_SAFE_INTEGER) ?? []);
  return numbers.length === args.length ? numbers : null;
}
