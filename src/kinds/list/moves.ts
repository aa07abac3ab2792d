/** Commands that move one element from an end of a list to an end of another, or of the same. */

import { equalBytes } from '../../codec/bytes.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { bytesOf, type Division, settled } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { define } from '../../protocol/definition.ts';
import { valueResult } from '../collection/answer_list.ts';
import { SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { parseChoice, withTimeout } from '../collection/pop_first.ts';
import {
  BLOCKS,
  ENDS,
  type End,
  endField,
  findList,
  openList,
  popElement,
  pushElement,
  WRITES,
} from './stored_list.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** The keys are the source and the destination. */
    'list-move': OfKeys & { readonly from: End; readonly to: End };
  }
}

export const MOVES = define('list-move', {
  commands: {
    LMOVE: {
      ...WRITES,
      keys: 'two',
      help: ['source destination LEFT|RIGHT LEFT|RIGHT', 'Moves an element from one list to another'],
      args: [4, 4],
      parse: parseMove,
    },
    BLMOVE: {
      ...BLOCKS,
      keys: 'two',
      help: ['source destination LEFT|RIGHT LEFT|RIGHT seconds', 'LMOVE that waits for an element'],
      args: [5, 5],
      parse: (args, context) => withTimeout(parseMove(args, context), args[4]),
    },
    RPOPLPUSH: {
      ...WRITES,
      keys: 'two',
      help: ['source destination', 'Moves the right element of one list to the left of another'],
      args: [2, 2],
      parse: (args, context) => askMove(args, context, 'right', 'left'),
    },
    BRPOPLPUSH: {
      ...BLOCKS,
      keys: 'two',
      help: ['source destination seconds', 'RPOPLPUSH that waits for an element'],
      args: [3, 3],
      parse: (args, context) => withTimeout(askMove(args, context, 'right', 'left'), args[2]),
    },
  },
  is: 'point-write',
  fields: { ...field.ofKeys, from: endField, to: endField },
  answersValues: true,
  divide: divideMove,
  run: move,
});

function parseMove(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [from, to] = [parseChoice(args[2], ENDS), parseChoice(args[3], ENDS)];
  return from === undefined || to === undefined ? SYNTAX_ERROR : askMove(args, context, from, to);
}

function askMove(args: readonly Uint8Array[], context: CommandContext, from: End, to: End): ClientCommand {
  const keys = args.slice(0, 2);
  return checkKeys(keys, context) ?? ask({ type: 'list-move', bucket: context.bucket, keys, from, to });
}

function* move(keys: LiveKeys, { bucket, keys: names, from, to }: RequestOf<'list-move'>): Work<Result> {
  const source = findList(keys, { bucket, key: names[0] });
  if (source === null) return valueResult(null);
  const destination = equalBytes(names[0], names[1]) ? source : openList(keys, { bucket, key: names[1] });
  const element = popElement(source.members, from);
  pushElement(destination.members, to, element);
  yield* source.save();
  if (destination !== source) yield* destination.save();
  return valueResult(element);
}

/** If the push meets another type, the transaction fails and the pop has no effect. */
function divideMove({ bucket, keys, from, to }: RequestOf<'list-move'>): Division {
  return {
    parts: [{ type: 'list-pop', bucket, key: keys[0], end: from, count: null }],
    next([popped]) {
      const element = bytesOf(popped);
      if (element === null) return settled(popped);
      return {
        parts: [
          { type: 'list-push', bucket, key: keys[1], end: to, condition: 'always', elements: [element] },
        ],
        join: () => popped,
      };
    },
  };
}
