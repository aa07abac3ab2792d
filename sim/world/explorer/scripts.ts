/** The script that explorers send: it calls the commands in its arguments, each after the number of its words, and lists their answers. */
import { type Answer, isRefusal } from '../../spec/answer.ts';

/** Without blanks, so that it is one word of a line of text too. */
export const CALLS_SCRIPT =
  'return(function(r,i)while(ARGV[i])do;r[#r+1]=redis.call(unpack(ARGV,i+1,i+ARGV[i]));i=i+1+ARGV[i];end;return(r)end)({},1)';

/** Lua's numbers are doubles, and a script that fails tells the error of its command. */
export function scriptForm(right: Answer, told: Answer): Answer {
  if (!Array.isArray(right) || !Array.isArray(told))
    return isRefusal(right) && isRefusal(told) ? told : right;
  return right.map((item, at) =>
    typeof item === 'bigint' && typeof told[at] === 'bigint' ? told[at] : item,
  );
}
