/** Opens the node through which a standby serves. */

import { assert } from '../../base/assert.ts';
import { resultOf, type Steps } from '../../io/steps.ts';
import { Node, type NodeOptions } from '../../server/node/node.ts';
import { Standby } from './standby.ts';

/** @param options They have `standby`. */
export function openFront(options: NodeOptions): Steps<Node> {
  return resultOf<Node>(
    (done) => Node.open(options, done, (parts) => new Standby(parts)),
    (opened) => opened.stop(() => {}),
  );
}

export function standbyOf({ standby }: Node): Standby {
  assert(standby instanceof Standby, 'the front of a standby shows a copy');
  return standby;
}
