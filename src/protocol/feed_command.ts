/** `FEED revision|$ [PREFIX prefix] [LIMIT n] [WAIT ms] [WITHTYPES]`: the changes after a revision. `$` means the latest revision. */

import { fromUtf8 } from '../codec/bytes.ts';
import { parsePosition, UNREACHED } from '../kv/requests/position.ts';
import { checkKeys, integerIn, invalid, isWord, printable, syntaxError } from './arguments.ts';
import { ask, type ClientCommand, type CommandContext } from './command.ts';
import { commandsOnly, readsKey } from './definition.ts';

const LIMIT = 100;
const LIMIT_MAX = 10_000;
const WAIT_MS_MAX = 60_000;
const LAST = '$';

export const FEED_COMMAND = commandsOnly({
  FEED: {
    ...readsKey('keyspace', 'keyspace'),
    help: ['revision [PREFIX prefix] [LIMIT n] [WAIT ms] [WITHTYPES]', 'The changes after a revision'],
    keys: 'none',
    args: [1, 8],
    parse: feed,
  },
});

function feed(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [first, ...options] = args;
  const since = printable(first) === LAST ? null : integerIn(first, 0, Number.MAX_SAFE_INTEGER);
  const position = since === null ? parsePosition(fromUtf8(first)) : null;
  if (since === null && position === null && printable(first) !== LAST) {
    return invalid(`revision '${printable(first)}' is neither a whole number from 0 on nor $`);
  }
  let prefix: Uint8Array = new Uint8Array(0);
  let limit = LIMIT;
  let waitMs = 0;
  let withTypes = false;
  for (let at = 0; at < options.length; at++) {
    const option = options[at];
    if (isWord(option, 'WITHTYPES')) {
      withTypes = true;
      continue;
    }
    const argument = options[++at];
    if (argument === undefined) return syntaxError('FEED', undefined);
    if (isWord(option, 'PREFIX')) {
      const bad = checkKeys([argument], context);
      if (bad !== null) return bad;
      prefix = argument;
    } else if (isWord(option, 'LIMIT')) {
      const number = integerIn(argument, 1, LIMIT_MAX);
      if (number === null) return outOfRange('LIMIT', argument, 1, LIMIT_MAX);
      limit = number;
    } else if (isWord(option, 'WAIT')) {
      const number = integerIn(argument, 0, WAIT_MS_MAX);
      if (number === null) return outOfRange('WAIT', argument, 0, WAIT_MS_MAX);
      waitMs = number;
    } else return syntaxError('FEED', option);
  }
  return ask(
    {
      type: 'feed',
      bucket: context.bucket,
      since,
      prefix,
      limit,
      ...(withTypes && { withTypes }),
      ...(position && { position, since: UNREACHED }),
    },
    'plain',
    waitMs,
  );
}

function outOfRange(option: string, argument: Uint8Array, min: number, max: number): ClientCommand {
  return invalid(`${option} '${printable(argument)}' is not a whole number from ${min} to ${max}`);
}
