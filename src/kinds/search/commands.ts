/** The `FT.*` commands. */

import { mayUse, PeerRevision } from '../../base/peer_revision.ts';
import { wrongTypeResult } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { checkKeys, invalid } from '../../protocol/arguments.ts';
import {
  type AnswerForm,
  type Ask,
  ask,
  type ClientCommand,
  type CommandContext,
  type Help,
} from '../../protocol/command.ts';
import { ANY, type Documented, define, family } from '../../protocol/definition.ts';
import { say } from '../../protocol/node_commands.ts';
import { type Reply, replyOf } from '../../protocol/reply.ts';
import { counted } from './answer/counted.ts';
import { deleteCursor, linesForm, PAGE_FORM, readCursor } from './answer/cursor.ts';
import { infoOf } from './answer/inspect.ts';
import { PACKED_PARTS } from './answer/parts.ts';
import {
  combineParts,
  indexWaitMs,
  type Parsed,
  parseRead,
  READ_COMMANDS,
  scanShard,
} from './answer/reads.ts';
import { explanationReply, hybridReply, infoReply, namesReply, searchReply } from './answer/replies.ts';
import { readsGraphs, sourcesOfSearch } from './answer/sources.ts';
import { parseSynonyms, synonymsReply } from './answer/synonyms.ts';
import { DEFINITION_BYTES_MAX } from './define/definition.ts';
import { checkNewFields, parseDefinition, parseFields } from './define/definition_parser.ts';
import { Schema } from './define/schema.ts';
import { stepsOfDefine } from './drop_documents.ts';
import { type Value, valueOfResult } from './values.ts';
import { refuse, Words } from './words.ts';
import { ACTIONS, defineIndex } from './write/upkeep.ts';

type Read = RequestOf<'search'>;
type Change = Pick<RequestOf<'search-define'>, 'index' | 'action' | 'text' | 'migrates' | 'indexedJson'>;

const NAME_BYTES_MAX = 1024;
const NO_CURSOR = new Uint8Array(0);
const TRAITS = { usesIndexes: true };

export const SEARCH_COMMANDS = [
  define('search-define', {
    commands: {
      'FT.CREATE': writes(
        [
          'index [ON HASH|JSON] [PREFIX count prefix...] [option...] SCHEMA field [AS name] type...',
          'Creates a search index',
        ],
        [3, ANY],
        (words, context) => {
          const index = nameIn(words);
          const { definition } = new Schema(parseDefinition(words));
          checkNewFields(definition.fields);
          return {
            index,
            action: 'create',
            text: JSON.stringify(definition),
            migrates: true,
            ...onlyDocuments(context),
          };
        },
      ),
      'FT.ALTER': writes(
        ['index [SKIPINITIALSCAN] SCHEMA ADD field type...', 'Adds fields to a search index'],
        [5, ANY],
        (words) => {
          const index = nameIn(words);
          const action = words.take('SKIPINITIALSCAN') ? 'alter-without-scan' : 'alter';
          if (!words.take('SCHEMA') || !words.take('ADD')) refuse('FT.ALTER needs SCHEMA ADD');
          const fields = parseFields(words);
          checkNewFields(fields);
          return { index, action, text: JSON.stringify(fields) };
        },
      ),
      'FT.DROPINDEX': writes(
        ['index [DD]', 'Drops a search index, and with DD its documents'],
        [1, 2],
        (words, context) => {
          const index = nameIn(words);
          const option = words.keyword();
          if (option !== '' && option !== 'DD') words.unknown();
          if (option === '') return { index, action: 'drop', text: '' };
          return { index, action: 'drop-with-documents', text: '', ...onlyDocuments(context) };
        },
      ),
      'FT.ALIASADD': writes(
        ['alias index', 'Gives a search index another name'],
        [2, 2],
        ofAlias('add-alias'),
      ),
      'FT.ALIASUPDATE': writes(
        ['alias index', 'Moves an alias to a search index'],
        [2, 2],
        ofAlias('move-alias'),
      ),
      'FT.ALIASDEL': writes(['alias', 'Deletes an alias'], [1, 1], ofAlias('delete-alias')),
      'FT.SYNUPDATE': writes(
        ['index group [SKIPINITIALSCAN] word...', 'Adds words to a group of synonyms'],
        [3, ANY],
        (words) => ({
          index: nameIn(words),
          action: 'add-synonyms',
          text: JSON.stringify(parseSynonyms(words)),
        }),
      ),
      'FT.DEL': {
        ...{
          group: 'search',
          access: 'write',
          keys: 'second',
          categories: ['write', 'search'],
          args: [2, 3],
        },
        help: ['index key [DD]', 'The same as DEL key'],
        parse: ([, key], context) =>
          checkKeys([key], context) ?? ask({ type: 'delete', bucket: context.bucket, keys: [key] }),
      },
    },
    is: 'large-write',
    ...TRAITS,
    label: 'ft.create',
    fields: {
      bucket: field.text,
      index: field.text,
      action: field.oneOf(...ACTIONS),
      text: field.text,
      migrates: field.optional(field.flag),
      indexedJson: field.optional(field.oneOf('documents', 'strings')),
    },
    peerRevision: ({ indexedJson }) => (indexedJson === undefined ? 0 : PeerRevision.OnlyDocuments),
    apply: defineIndex,
    asSteps: stepsOfDefine,
  }),
  define('search', {
    commands: {
      'FT.SEARCH': reads(
        [
          'index query [RETURN count field...] [SORTBY field [ASC|DESC]] [LIMIT offset count] [PARAMS count name value...] [DIALECT n] [option...]',
          'The documents that match a query',
        ],
        [2, ANY],
        'search',
      ),
      'FT.AGGREGATE': reads(
        [
          'index query [LOAD ...] [GROUPBY ... REDUCE ...] [APPLY ...] [FILTER ...] [SORTBY ...] [LIMIT offset count] [WITHCURSOR] [option...]',
          'Groups and transforms the documents that match a query',
        ],
        [2, ANY],
        'aggregate',
      ),
      'FT.HYBRID': reads(
        [
          'index SEARCH query VSIM @field $vector [KNN ...|RANGE ...] [FILTER query] [COMBINE RRF|LINEAR ...] [step...] PARAMS count name value...',
          'Ranks documents by words and by a vector at once',
        ],
        [6, ANY],
        'hybrid',
      ),
      'FT.CURSOR': {
        group: 'search',
        help: ['READ|DEL index cursor [COUNT n]', 'The next rows of an aggregation'],
        ...family('read', {
          READ: { ...reads(['', ''], [2, 4], 'cursor'), parse: readCursor },
          DEL: { ...reads(['', ''], [2, 2], 'cursor'), parse: deleteCursor },
          // A timer frees the rows of idle cursors, so none is left to collect.
          GC: { ...reads(['', ''], [2, 2], 'cursor'), parse: () => say('ft.cursor', replyOf(0)) },
        }),
      },
      'FT.EXPLAIN': reads(['index query [option...]', 'How a query is understood'], [2, ANY], 'explain'),
      'FT.EXPLAINCLI': {
        ...reads(['index query [option...]', 'The same as FT.EXPLAIN, in lines'], [2, ANY], 'explain'),
        parse: explainInLines,
      },
      'FT.INFO': reads(['index', 'The definition and the state of a search index'], [1, 1], 'info'),
      'FT.TAGVALS': reads(['index field', 'The tags in a field of a search index'], [2, 2], 'tags'),
      'FT.SYNDUMP': reads(
        ['index', 'The synonyms of a search index, each with its groups'],
        [1, 1],
        'synonyms',
      ),
      'FT._LIST': reads(['', 'The search indexes of the bucket'], [0, 0], 'list'),
    },
    is: 'collection-scan',
    ...TRAITS,
    label: 'ft.search',
    answersValues: true,
    fields: {
      bucket: field.text,
      command: field.oneOf(...READ_COMMANDS),
      words: field.list(field.bytes),
      limit: field.number,
      from: field.bytes,
      statistics: field.optional(field.bytes),
      visible: field.patterns,
    },
    scan: scanShard,
    sources: sourcesOfSearch,
    indexWaitMs,
    cannotPause: readsGraphs,
    combine: combineParts,
  }),
];

function onlyDocuments(context: CommandContext): Pick<Change, 'indexedJson'> {
  return mayUse(context, PeerRevision.OnlyDocuments) ? { indexedJson: 'documents' } : {};
}

function writes(
  help: Help,
  args: readonly [number, number],
  parse: (words: Words, context: CommandContext) => Change,
): Documented {
  return {
    ...{ group: 'search', access: 'write', keys: 'none', categories: ['write', 'search'], help, args },
    parse: (words, context) =>
      refusing(() => {
        const change = parse(new Words(words), context);
        if (change.text.length > DEFINITION_BYTES_MAX)
          refuse(`a definition has at most ${DEFINITION_BYTES_MAX} bytes`);
        return ask({ type: 'search-define', bucket: context.bucket, ...change });
      }),
  };
}

function reads(help: Help, args: readonly [number, number], command: Read['command']): Documented {
  return {
    ...{ group: 'search', access: 'read', keys: 'none', categories: ['read', 'search'], help, args },
    parse: (words, context) =>
      refusing(() => {
        const read: Read = {
          type: 'search',
          bucket: context.bucket,
          command,
          words,
          limit: 1,
          from: PACKED_PARTS,
        };
        const parsed = parseRead(read);
        return counted(askFor(read, parsed, context), parsed, context);
      }),
  };
}

function askFor(read: Read, parsed: Parsed, { bucket, searchUse }: CommandContext): Ask {
  if (parsed.is === 'search')
    return ask(
      { ...read, limit: parsed.options.count },
      formOf((page) => searchReply(page, parsed.options)),
    );
  if (parsed.is === 'info')
    return ask(
      read,
      formOf((described) =>
        infoReply(infoOf(described), searchUse?.figuresOf({ bucket, name: parsed.index })),
      ),
    );
  if (parsed.is === 'explain') return ask(read);
  if (parsed.is === 'synonyms') return ask(read, formOf(synonymsReply));
  if (parsed.is === 'hybrid') return ask(read, formOf(hybridReply));
  if (parsed.is !== 'aggregate') return ask(read, formOf(namesReply));
  const { pageRows } = parsed.options;
  const form = pageRows === null ? linesForm(parsed.options) : PAGE_FORM;
  return ask({ ...read, limit: pageRows ?? Number.MAX_SAFE_INTEGER }, form);
}

function explainInLines(words: readonly Uint8Array[], { bucket }: CommandContext): ClientCommand {
  const read: Read = { type: 'search', bucket, command: 'explain', words, limit: 1, from: NO_CURSOR };
  return refusing(() => parseRead(read) && ask(read, formOf(explanationReply)));
}

function formOf(reply: (answer: Value) => Reply): AnswerForm {
  return (result) => reply(valueOfResult(result));
}

function ofAlias(action: Change['action']): (words: Words) => Change {
  return (words) => {
    const text = nameIn(words);
    return { index: words.hasMore ? nameIn(words) : '', action, text };
  };
}

function nameIn(words: Words): string {
  const name = words.text('the index');
  if (name === '' || name.length > NAME_BYTES_MAX)
    refuse(`the name of an index has 1 to ${NAME_BYTES_MAX} characters`);
  return name;
}

function refusing(parse: () => ClientCommand): ClientCommand {
  try {
    return parse();
  } catch (error) {
    const result = wrongTypeResult(error);
    // Redis' search module has its own word for a path.
    return invalid(
      result.type === 'error' ? result.message.replace(/^invalid path/, 'Invalid JSONPath') : 'syntax error',
    );
  }
}
