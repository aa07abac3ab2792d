/** The FUNCTION commands. The error messages are Redis'. */
import { GLOB_REST_BYTES_MAX, Glob } from '../../kv/reads/glob.ts';
import type { Result } from '../../kv/requests/result.ts';
import { bytesOf, itemsOf } from '../../kv/shard/division.ts';
import { plainAnswer } from '../../protocol/answer.ts';
import { isWord, printable } from '../../protocol/arguments.ts';
import { errorReply, OK, type Reply, replyOf } from '../../protocol/reply.ts';
import { checkScript } from '../../protocol/script_commands.ts';
import { FUNCTION_FLAGS, parseLibraryHead, scriptOfLibrary } from '../../script/library_source.ts';
import { bytesOf as bytesOfText, textOf } from '../../script/values.ts';
import type { TaskHandler } from '../front/front_door.ts';
import type { Library } from '../front/functions.ts';
import { SYNTAX_ERROR } from './client_commands.ts';

/** A cluster client sends its change to every master, so at the cluster port one that is made already succeeds. */
const load: TaskHandler = (args, { share }, { functions, scriptChecks }, done) => {
  const [word, replaces] = [args[args.length - 1], args.length === 2];
  if (replaces && !isWord(args[0], 'REPLACE'))
    return done(errorReply(`Unknown option given: ${printable(args[0])}`));
  const code = textOf(word);
  const head = checkScript(word)?.message ?? parseLibraryHead(code);
  if (typeof head === 'string') return done(errorReply(head));
  scriptChecks.evaluate(bytesOfText(scriptOfLibrary(code)), (listed) => {
    if (listed.type !== 'list')
      return done(
        listed.type === 'error' || listed.type === 'script-error' ? plainAnswer(listed) : SYNTAX_ERROR,
      );
    const library = {
      name: head.name,
      code,
      functions: listed.items.map(functionOf).sort((one, other) => (one.name < other.name ? -1 : 1)),
    };
    functions.change(
      (libraries) =>
        withLibrary(
          libraries,
          library,
          replaces || (share !== null && libraries.some((one) => one.code === code)),
        ),
      replying(replyOf(head.name), done),
    );
  });
};

function functionOf(listed: Result): Library['functions'][number] {
  const [name, description, flags] = itemsOf(listed);
  const text = (part: Result | undefined): string | null => {
    const bytes = part === undefined ? null : bytesOf(part);
    return bytes && textOf(bytes);
  };
  return {
    name: text(name) ?? '',
    description: text(description),
    flags: flags?.type === 'list' ? flags.items.map((flag) => text(flag) ?? '') : [''],
  };
}

function withLibrary(
  libraries: readonly Library[],
  added: Library,
  replaces: boolean,
): readonly Library[] | string {
  const others = libraries.filter(({ name }) => name !== added.name);
  const taken = new Set(others.flatMap(({ functions }) => functions.map(({ name }) => name)));
  const twin = added.functions.find(({ name }) => taken.has(name));
  if (added.functions.length === 0) return 'No functions registered';
  if (added.functions.some(({ flags }) => flags.some((flag) => !FUNCTION_FLAGS.includes(flag))))
    return 'unknown flag given';
  if (others.length < libraries.length && !replaces) return `Library '${added.name}' already exists`;
  return twin === undefined ? [...others, added] : `Function ${twin.name} already exists`;
}

function replying(reply: Reply, done: (reply: Reply) => void): (result: Result) => void {
  return (result) => done(result.type === 'error' ? plainAnswer(result) : reply);
}

/** A command that describes the latest libraries. */
function describes(
  replyTo: (libraries: readonly Library[], args: readonly Uint8Array[]) => Reply,
): TaskHandler {
  return (args, client, { functions }, done) =>
    functions.confirm((result) => replying(replyTo(functions.libraries, args), done)(result), client.wait);
}

function list(libraries: readonly Library[], args: readonly Uint8Array[]): Reply {
  let [shown, withCode] = [libraries, false];
  for (let at = 0; at < args.length; at++) {
    if (isWord(args[at], 'WITHCODE')) withCode = true;
    else if (isWord(args[at], 'LIBRARYNAME') && at + 1 < args.length) {
      if (args[++at].length > GLOB_REST_BYTES_MAX)
        return errorReply(`the pattern has over ${GLOB_REST_BYTES_MAX} bytes (max pattern bytes)`);
      const glob = new Glob(args[at]);
      shown = shown.filter(({ name }) => glob.matches(bytesOfText(name)));
    } else return errorReply(`Unknown argument ${printable(args[at])}`);
  }
  return { type: 'array', items: shown.map((library) => libraryReply(library, withCode)) };
}

function libraryReply({ name, code, functions }: Library, withCode: boolean): Reply {
  const items = functions.map(({ name: own, description, flags }): Reply => {
    const fields = [
      'name',
      own,
      'description',
      description === null ? null : bytesOfText(description),
      'flags',
    ];
    return {
      type: 'map',
      items: [
        ...fields.map((item) => replyOf(item)),
        { type: 'set', items: flags.map((text) => ({ type: 'simple', text })) },
      ],
    };
  });
  const head = ['library_name', name, 'engine', 'LUA', 'functions'].map((item) => replyOf(item));
  const tail = withCode ? [replyOf('library_code'), replyOf(bytesOfText(code))] : [];
  return { type: 'map', items: [...head, { type: 'array', items }, ...tail] };
}

export const FUNCTION_TASKS = {
  'function|load': load,
  'function|list': describes(list),
  'function|stats': describes((libraries) => {
    const count = libraries.reduce((sum, { functions }) => sum + functions.length, 0);
    return replyOf({
      running_script: null,
      engines: { LUA: { libraries_count: libraries.length, functions_count: count } },
    });
  }),
  'function|delete': ([word], { share }, { functions }, done) =>
    functions.change(
      (libraries) => {
        const others = libraries.filter(({ name }) => name !== textOf(word));
        return others.length < libraries.length || share !== null ? others : 'Library not found';
      },
      replying(OK, done),
    ),
  'function|flush': ([how], _client, { functions }, done) => {
    if (how !== undefined && !isWord(how, 'ASYNC') && !isWord(how, 'SYNC'))
      return done(errorReply('FUNCTION FLUSH only supports SYNC|ASYNC option'));
    functions.change(() => [], replying(OK, done));
  },
} satisfies Record<string, TaskHandler>;
