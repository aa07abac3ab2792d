/** TS.QUERYINDEX, TS.MGET, TS.MRANGE and TS.MREVRANGE. */

import { mayUse, PeerRevision } from '../../../base/peer_revision.ts';
import { bucketRange } from '../../../kv/records/key_space.ts';
import { type Invalid, isInvalid, isWord, wrongCount } from '../../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../../protocol/command.ts';
import { ANY, define, readsKey } from '../../../protocol/definition.ts';
import { parseRange } from '../series/range.ts';
import { indexOfWord, parseAggregator, refusal, type Words } from '../series/words.ts';
import { combineQuery } from './combine.ts';
import { type Filter, parseFilters } from './filters.ts';
import { QUERY_FIELDS, type Query } from './query.ts';
import { type Presentation, queryReply } from './replies.ts';
import { scanLabels } from './scan.ts';

const COMMAND = { ...readsKey('timeseries', 'timeseries'), keys: 'none' } as const;
const LABELS_USAGE = '[LATEST] [WITHLABELS | SELECTED_LABELS name...]';
const RANGE_USAGE = `from to ${LABELS_USAGE} [option of TS.RANGE]... FILTER filter... [GROUPBY name REDUCE reducer]`;
/** The limit of Redis. */
const SELECTED_MAX = 50;
/** These end the names of SELECTED_LABELS. */
const KEYWORDS = [
  ...['WITHLABELS', 'AGGREGATION', 'LIMIT', 'GROUPBY', 'REDUCE'],
  ...['FILTER', 'FILTER_BY_VALUE', 'FILTER_BY_TS', 'COUNT'],
];
const PLAIN: Presentation = { selected: null, reversedCount: null };

export const QUERY_COMMANDS = define('series-query', {
  commands: {
    'TS.QUERYINDEX': {
      ...COMMAND,
      help: ['filter...', 'The keys of the series whose labels match'],
      args: [1, ANY],
      parse: (args, context) => commandOf(context, parseFilters(args), { shows: 'keys' }, PLAIN),
    },
    'TS.MGET': {
      ...COMMAND,
      help: [`${LABELS_USAGE} FILTER filter...`, 'The last sample of each series whose labels match'],
      args: [2, ANY],
      parse: parseLast,
    },
    'TS.MRANGE': {
      ...COMMAND,
      help: [RANGE_USAGE, 'A range of each series whose labels match'],
      args: [3, ANY],
      parse: (args, context, verb) => parseRanges(args, context, verb, 1),
    },
    'TS.MREVRANGE': {
      ...COMMAND,
      help: [RANGE_USAGE, 'Like TS.MRANGE, with the latest samples first'],
      args: [3, ANY],
      parse: (args, context, verb) => parseRanges(args, context, verb, -1),
    },
  },
  is: 'collection-scan',
  label: 'a query by labels',
  fields: QUERY_FIELDS,
  peerRevision: ({ isCompact }) => (isCompact === true ? PeerRevision.LongReplies : 0),
  answersValues: true,
  usesIndexes: true,
  // Any key of the bucket may have got the labels.
  sources: (_reading, { bucket }) => ({ ranges: [bucketRange(bucket)], isIntact: () => true, release() {} }),
  scan: scanLabels,
  combine: combineQuery,
});

function commandOf(
  context: CommandContext,
  filters: Filter[] | Invalid,
  options: Pick<Query, 'shows'> & Partial<Query>,
  presentation: Presentation,
): ClientCommand {
  if (isInvalid(filters)) return filters;
  const query: Query = {
    type: 'series-query',
    bucket: context.bucket,
    filters,
    range: null,
    showsLatest: false,
    withLabels: false,
    groupBy: null,
    reducer: null,
    askedRules: [],
    openBuckets: null,
    ...(mayUse(context, PeerRevision.LongReplies) && {
      isCompact: true,
      selected: presentation.selected ?? undefined,
    }),
    ...options,
  };
  return ask(query, (result) => queryReply(query, presentation, result));
}

function parseLast(args: Words, context: CommandContext, verb: string): ClientCommand {
  const filterAt = indexOfWord(args, 'FILTER');
  if (filterAt < 0) return wrongCount(verb);
  const shown = parseShownLabels(args);
  if (isInvalid(shown)) return shown;
  const { withLabels, selected } = shown;
  const options = { shows: 'last', showsLatest: indexOfWord(args, 'LATEST') >= 0, withLabels } as const;
  return commandOf(context, parseFilters(args.slice(filterAt + 1)), options, { ...PLAIN, selected });
}

function parseRanges(args: Words, context: CommandContext, verb: string, direction: 1 | -1): ClientCommand {
  const [filterAt, groupAt] = [indexOfWord(args, 'FILTER'), indexOfWord(args, 'GROUPBY')];
  const range = parseRange(filterAt < 2 ? args : args.slice(0, filterAt), direction, verb);
  if (isInvalid(range)) return range;
  if (filterAt < 0) return refusal('missing FILTER argument');
  const shown = parseShownLabels(args);
  if (isInvalid(shown)) return shown;
  if (groupAt >= 0 && groupAt < filterAt) return refusal('GROUPBY should always come after filter');
  const words = args.slice(filterAt + 1, groupAt < 0 ? undefined : groupAt);
  if (words.length === 0) return refusal('missing labels for filter argument');
  const filters = parseFilters(words);
  const { withLabels, selected } = shown;
  const options = { shows: 'range', range, showsLatest: range.showsLatest, withLabels } as const;
  if (groupAt < 0 || isInvalid(filters)) return commandOf(context, filters, options, { ...PLAIN, selected });
  if (args.length !== groupAt + 4 || !isWord(args[groupAt + 2], 'REDUCE')) return wrongCount(verb);
  const reducer = parseAggregator(args[groupAt + 3]);
  if (reducer === null || ['first', 'last', 'twa'].includes(reducer)) return refusal('Invalid reducer type');
  if (range.aggregators.length > 1)
    return refusal('GROUPBY is not allowed when multiple aggregators are specified');
  const grouped = { ...options, groupBy: args[groupAt + 1], reducer };
  if (direction === 1 || mayUse(context, PeerRevision.LongReplies))
    return commandOf(context, filters, grouped, { ...PLAIN, selected });
  const ascending = { ...range, direction: 1, count: Number.MAX_SAFE_INTEGER } as const;
  return commandOf(
    context,
    filters,
    { ...grouped, range: ascending },
    { selected, reversedCount: range.count },
  );
}

function parseShownLabels(args: Words): { withLabels: boolean; selected: Words | null } | Invalid {
  const [withLabels, at] = [indexOfWord(args, 'WITHLABELS') >= 0, indexOfWord(args, 'SELECTED_LABELS')];
  if (at < 0) return { withLabels, selected: null };
  if (withLabels) return refusal('cannot accept WITHLABELS and SELECT_LABELS together');
  const rest = args.slice(at + 1, at + 2 + SELECTED_MAX);
  const end = rest.findIndex((word) => KEYWORDS.some((keyword) => isWord(word, keyword)));
  const selected = end < 0 ? rest : rest.slice(0, end);
  if (selected.length > SELECTED_MAX) return refusal('reached max size for SELECT_LABELS');
  if (selected.length === 0) return refusal('SELECT_LABELS should have at least 1 parameter');
  return { withLabels: true, selected };
}
