/** Executes a request on the model: a command, a transaction or a script. */

import { Database, type Draft } from './database.ts';
import { runWithEvents } from './events.ts';
import { ErrorReply, EXPANDED_OBJECTS, type Expected, Matcher, Refusal } from './reply.ts';
import { type Action, commandsIn, isWords, type Request, SCRIPT_ERROR, type Script } from './request.ts';
import { Rights } from './rights.ts';
import type { Words } from './syntax.ts';
import { parse } from './table.ts';

const ABORTED = 'of the transaction failed';
export const DENIED = new Refusal('NOPERM');
export const ANY_ERROR = new Refusal('');

/**
 * Returns the reply to a request that `isAllowed`, and leaves its effects in the draft. A MULTI executes as if no watched key
 * had changed.
 * @param shards Several shards execute a transaction side by side, so any of its failing commands may be the one named.
 */
export function execute(request: Request, draft: Draft, shards: 'one' | 'several'): Expected {
  const { database, action, rules, isText } = request;
  draft.rights = Rights.of(rules);
  draft.isNested = !isWords(action);
  const answer = draft.attempt(() => run(action, new Database(draft, database)));
  if (isText && isWords(action) && action.length === 2 && /^(DEL|UNLINK)$/.test(action[0])) return 'OK';
  const isAborted = answer instanceof Refusal && answer.phrase.includes(ABORTED);
  return isAborted && shards === 'several' ? new Refusal(ABORTED) : answer;
}

/** A script's commands are checked only when it calls them. */
export function isAllowed(action: Action, rights: Rights): boolean {
  if (isWords(action)) return rights.allows(parse(action).args, parse(action).row.access);
  if ('multi' in action) return action.multi.every((step) => isAllowed(step, rights));
  if ('watch' in action) return action.watch.every(rights.mayRead);
  if (!('guards' in action)) return true;
  const mayCompare = action.guards.every(([, key]) => rights.mayRead(key));
  return mayCompare && commandsIn(action).every((words) => isAllowed(words, rights));
}

/** An error that is returned, not thrown, keeps the effects. */
function run(action: Action, db: Database): Expected {
  if (isWords(action)) {
    const { row, args } = parse(action);
    return db.draft.events === null || row.access === 'read'
      ? row.run(args, db)
      : runWithEvents(parse(action), db);
  }
  if ('watch' in action) return 'OK';
  if ('inert' in action) return action.answer ?? ANY_ERROR;
  if ('script' in action) return runScript(action, db);
  if ('multi' in action) return runAll(action.multi, db);
  const hold = action.guards.every((guard) => holds(guard, db));
  return [Number(hold), runAll(hold ? action.success : action.failure, db)];
}

function runAll(steps: readonly Action[], db: Database): Expected[] {
  return steps.map((step, at) => {
    const answer = db.draft.attempt(() => run(step, db));
    if (answer instanceof Refusal) throw new Refusal(`command ${at + 1} ${ABORTED}`, answer.phrase);
    return answer;
  });
}

function runScript({ script, through, ending }: Script, first: Database): Expected {
  let db = first;
  const replies = script.map((words) => {
    const call = (): Expected => {
      if (!isAllowed(words, db.draft.rights)) throw ANY_ERROR;
      if (words[0] === 'SELECT') db = new Database(db.draft, Number(words[1]));
      return run(words, db);
    };
    return throughLua(through === 'call' ? call() : db.draft.attempt(call));
  });
  if (ending === 'raise') throw new Refusal(SCRIPT_ERROR);
  return ending === 'error' ? new Refusal(SCRIPT_ERROR) : replies;
}

/** Lua's numbers are doubles, and do not hold large integers. */
function throughLua(answer: Expected): Expected {
  if (Array.isArray(answer))
    return answer.flatMap((item) =>
      EXPANDED_OBJECTS.has(answer) && !EXPANDED_OBJECTS.has(item) ? throughLua(item) : [throughLua(item)],
    );
  if (typeof answer !== 'bigint' || Number.isSafeInteger(Number(answer))) return answer;
  return new Matcher(
    () => `${answer}, rounded`,
    (reply) => !(reply instanceof ErrorReply) && reply !== null,
  );
}

function holds([what, key, comparison, operand]: Words, db: Database): boolean {
  const stored = db.find(key);
  if (what === 'EXISTS' || what === 'ABSENT') return (stored !== undefined) === (what === 'EXISTS');
  if (what === 'VALUE')
    return (stored?.type === 'string' && stored.content === operand) === (comparison === '=');
  const difference = (stored?.revision ?? 0) - Number(operand);
  if (comparison === '<' || comparison === '>') return comparison === '<' ? difference < 0 : difference > 0;
  return (difference === 0) === (comparison === '=');
}
