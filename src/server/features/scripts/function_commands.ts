/** The FUNCTION commands. The error messages are Redis'. */

import { librariesOfPayload, payloadOfLibraries } from '../../../kinds/rdb/payload.ts';
import { OVER_BUDGET, RdbError } from '../../../kinds/rdb/rdb_input.ts';
import { GLOB_REST_BYTES_MAX, Glob } from '../../../kv/reads/glob.ts';
import { bytesOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { isWord, printable } from '../../../protocol/arguments.ts';
import { errorReply, OK, type Reply, replyOf, SYNTAX_ERROR } from '../../../protocol/reply.ts';
import { checkScript } from '../../../protocol/script_commands.ts';
import { FUNCTION_FLAGS, parseLibraryHead, scriptOfLibrary } from '../../../script/library_source.ts';
import { bytesOf as bytesOfText, textOf } from '../../../script/values.ts';
import { SYSTEM_VALUE_BYTES_MAX } from '../../cluster/system_value.ts';
import type { TaskHandler } from '../feature.ts';
import type { Functions, Library } from './functions.ts';
import type { ScriptChecks } from './script_checks.ts';

export interface FunctionParts {
  readonly functions: Functions;
  readonly scriptChecks: ScriptChecks;
}

const POLICIES = ['APPEND', 'REPLACE', 'FLUSH'] as const;
const RESTORED_LIBRARIES_MAX = 10_000;
const TOO_LARGE = `a payload has at most ${RESTORED_LIBRARIES_MAX} libraries and ${SYSTEM_VALUE_BYTES_MAX} bytes (max library bytes)`;

/** A cluster client sends its change to every master, so at the cluster port one that is made already succeeds. */
const load: TaskHandler<FunctionParts> = (args, { share }, { functions, scriptChecks }, done) => {
  const replaces = args.length === 2;
  if (replaces && !isWord(args[0], 'REPLACE'))
    return done(errorReply(`Unknown option given: ${printable(args[0])}`));
  evaluate([args[args.length - 1]], scriptChecks, done, ([library]) =>
    functions.change(
      (libraries) => {
        const twin = libraries.find(({ name }) => name === library.name);
        const isRepeated = share !== null && twin?.code === library.code;
        return twin === undefined || replaces || isRepeated
          ? joined(libraries, [library])
          : existsAlready(twin);
      },
      replying(replyOf(library.name), done),
    ),
  );
};

const restore: TaskHandler<FunctionParts> = (
  [payload, word],
  { share },
  { functions, scriptChecks },
  done,
) => {
  const policy = word === undefined ? 'APPEND' : POLICIES.find((name) => isWord(word, name));
  if (policy === undefined)
    return done(errorReply('Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.'));
  const codes = codesOf(payload);
  if (typeof codes === 'string') return done(errorReply(codes));
  evaluate(codes, scriptChecks, done, (added) => {
    const codeByName = new Map(added.map(({ name, code }) => [name, code]));
    const collides = ({ name, code }: Library): boolean =>
      codeByName.has(name) && (share === null || codeByName.get(name) !== code);
    functions.change(
      (libraries) => {
        const twin = policy === 'APPEND' ? libraries.find(collides) : undefined;
        if (twin !== undefined) return `Library ${twin.name} already exists`;
        return joined(policy === 'FLUSH' ? [] : libraries, added);
      },
      replying(OK, done),
    );
  });
};

/** The code of each library, or an error message. */
function codesOf(payload: Uint8Array): Uint8Array[] | string {
  if (payload.length > SYSTEM_VALUE_BYTES_MAX) return TOO_LARGE;
  try {
    // The copy outlasts the connection's buffer.
    return librariesOfPayload(Buffer.from(payload), {
      expandedBytes: SYSTEM_VALUE_BYTES_MAX,
      items: RESTORED_LIBRARIES_MAX,
    });
  } catch (error) {
    if (!(error instanceof RdbError)) throw error;
    return error.message === OVER_BUDGET ? TOO_LARGE : error.message;
  }
}

/** Runs each library in turn to learn its functions, and stops at the first that is wrong. */
function evaluate(
  codes: readonly Uint8Array[],
  scriptChecks: ScriptChecks,
  fail: (reply: Reply) => void,
  done: (libraries: readonly Library[]) => void,
): void {
  const libraries = new Map<string, Library>();
  const next = () => {
    const word = codes.at(libraries.size);
    if (word === undefined) return done([...libraries.values()]);
    const code = textOf(word);
    const head = checkScript(word)?.message ?? parseLibraryHead(code);
    if (typeof head === 'string') return fail(errorReply(head));
    if (libraries.has(head.name)) return fail(errorReply(existsAlready(head)));
    scriptChecks.evaluate(bytesOfText(scriptOfLibrary(code)), (listed) => {
      if (listed.type !== 'list')
        return fail(
          listed.type === 'error' || listed.type === 'script-error' ? plainAnswer(listed) : SYNTAX_ERROR,
        );
      const functions = listed.items.map(functionOf).sort((one, other) => (one.name < other.name ? -1 : 1));
      if (functions.length === 0) return fail(errorReply('No functions registered'));
      if (functions.some(({ flags }) => flags.some((flag) => !FUNCTION_FLAGS.includes(flag))))
        return fail(errorReply('unknown flag given'));
      libraries.set(head.name, { name: head.name, code, functions });
      next();
    });
  };
  next();
}

function existsAlready({ name }: Pick<Library, 'name'>): string {
  return `Library '${name}' already exists`;
}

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

/** The added libraries replace those of the same names. Returns an error message if two functions would share a name. */
function joined(libraries: readonly Library[], added: readonly Library[]): readonly Library[] | string {
  const replaced = new Set(added.map(({ name }) => name));
  const all = [...libraries.filter(({ name }) => !replaced.has(name)), ...added];
  const taken = new Set<string>();
  for (const { name } of all.flatMap(({ functions }) => functions)) {
    if (taken.has(name)) return `Function ${name} already exists`;
    taken.add(name);
  }
  return all;
}

function replying(reply: Reply, done: (reply: Reply) => void): (result: Result) => void {
  return (result) => done(result.type === 'error' ? plainAnswer(result) : reply);
}

/** A command that describes the latest libraries. */
function describes(
  replyTo: (libraries: readonly Library[], args: readonly Uint8Array[]) => Reply,
): TaskHandler<FunctionParts> {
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
  'function|restore': restore,
  'function|dump': describes((libraries) =>
    replyOf(payloadOfLibraries(libraries.map(({ code }) => bytesOfText(code)))),
  ),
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
} satisfies Record<string, TaskHandler<FunctionParts>>;
