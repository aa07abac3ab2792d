/**
 * The Lua script that the simulator's random clients send. Its arguments are commands, each preceded by its word count. It
 * runs them and returns their answers.
 */
import { type Answer, isRefusal } from './answer.ts';

/** The script has no spaces, so it is one word in the text protocol too. */
export const CALLS_SCRIPT =
  'return(function(r,i)while(ARGV[i])do;r[#r+1]=redis.call(unpack(ARGV,i+1,i+ARGV[i]));i=i+1+ARGV[i];end;return(r)end)({},1)';

/** Allows for two differences in scripts: Lua rounds large integers, and a failed script reports its command's error. */
export function expectedFromScript(right: Answer, actual: Answer): Answer {
  if (!Array.isArray(right) || !Array.isArray(actual))
    return isRefusal(right) && isRefusal(actual) ? actual : right;
  return right.map((item, at) =>
    typeof item === 'bigint' && typeof actual[at] === 'bigint' ? actual[at] : item,
  );
}
