/** Pops that fail if their answer is too long. 1.2.0 still sends them for a single member. */

import * as list from '../kinds/list/push_and_pop.ts';
import { openSet } from '../kinds/set/stored_set.ts';
import { popAll, popSome } from '../kinds/set/writes.ts';
import * as sorted from '../kinds/sorted_set/pops.ts';
import { FailingSpace } from './failing_space.ts';
import { installOldForm } from './old_form.ts';

installOldForm('list-pop', {
  tag: 'list-pop',
  run: (keys, write) => list.pop(keys, write, new FailingSpace()),
});
installOldForm('list-pop-first', {
  tag: 'list-pop-first',
  run: (keys, write) => list.popFirst(keys, write, new FailingSpace()),
});
installOldForm('zset-pop', {
  tag: 'zset-pop',
  run: (keys, write) => sorted.pop(keys, write, new FailingSpace()),
});
installOldForm('zset-pop-first', {
  tag: 'zset-pop-first',
  run: (keys, write) => sorted.popFirst(keys, write, new FailingSpace()),
});
installOldForm('set-pop', {
  tag: 'set-pop',
  run(keys, write) {
    const set = openSet(keys, write);
    const takesAll = write.count !== null && write.count >= set.members.size;
    return takesAll ? popAll(set) : popSome(set, write, new FailingSpace());
  },
});
