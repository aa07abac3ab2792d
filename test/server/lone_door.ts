/** A front door without users, over a router and a store that the test provides. */
import { FrontDoor, type NodeView } from '../../src/server/front/front_door.ts';

export function loneDoor(later: (task: () => void) => void, router: object, store: object = {}): FrontDoor {
  const first = {
    group: 1,
    router,
    store: { flushedIndex: 0, ...store },
    replica: { leader: 1 },
    stateMachine: { read: () => ({ type: 'nothing' }) },
  };
  const door = new FrontDoor({
    options: { clock: { monotonicMs: () => 0, wallMs: () => 0, later } },
    first,
    vectorMemory: { clientBytesMax: 2 ** 30 },
    bus: { on() {}, answer() {} },
    watches: { post: {} },
    shards: { first, map: { isSplit: false, all: [] } },
    onFailure: (error: Error) => {
      throw error;
    },
  } as unknown as NodeView);
  door.users.isTrusted = () => true;
  return door;
}
