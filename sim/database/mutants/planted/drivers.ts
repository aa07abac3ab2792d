/** Planted bugs in the TypeScript driver, and in the server's side of its protocol. */
import type { Mutant } from '../mutant.ts';

const CALL = 'src/client/driver/engine/call.ts';

export const DRIVER_MUTANTS: readonly Mutant[] = [
  {
    name: 'driver-renumbers-retry',
    what: 'a driver repeats a write under a new number',
    file: CALL,
    find: '    const id = channel.nextId();\n',
    replace:
      '    if (once) once.number = this.#context.session.nextNumber();\n    const id = channel.nextId();\n',
  },
  {
    name: 'driver-frees-lane-early',
    what: 'a driver gives a lane to another write while the first may still be repeated',
    file: CALL,
    find: '      this.#number = session.nextNumber();\n',
    replace: '      this.#number = session.nextNumber();\n      session.freeLane(this.#lane);\n',
  },
  {
    name: 'driver-renews-session-in-doubt',
    what: 'a driver repeats a write of unknown outcome in a new session',
    file: CALL,
    find: 'error.mayHaveApplied || (this.#isInDoubt && error.retryable);',
    replace:
      "(error.mayHaveApplied && failure.code !== 'NO_SESSION') || (this.#isInDoubt && error.retryable);",
  },
  {
    name: 'driver-forgets-lost-attempt',
    what: 'a driver takes a write whose connection was lost as not executed',
    file: CALL,
    find: '    if (this.#lane >= 0) this.#isInDoubt = true;\n',
    replace: '',
  },
  {
    name: 'driver-restarts-scan',
    what: 'a driver resumes an interrupted scan at its beginning',
    file: 'src/client/driver/engine/scan_stream.ts',
    find: "      call.body = { case: 'scan', value: this.#rest };\n",
    replace: '',
  },
  {
    name: 'driver-resumes-feed-at-now',
    what: 'a driver resumes an interrupted feed without its position',
    file: 'src/client/driver/engine/feed_stream.ts',
    find: "    call.body = { case: 'feed', value: this.#feed };\n",
    replace: '',
  },
  {
    name: 'lane-answer-ignored',
    what: 'a repeated write is executed again although its lane holds the answer',
    file: 'src/kv/transactions/lanes.ts',
    find: '  if (number > last) return null;',
    replace: '  if (number >= last) return null;',
  },
  {
    name: 'lanes-lost-in-split',
    what: "a new shard does not inherit the lanes' answers",
    file: 'src/kv/shard/split.ts',
    find: '  keys.state.shard = { ...parent, decisions: new Map() };',
    replace:
      '  store.unwatched.deleteRange(...boundsOf(rangeOf(Owner.Lane)));\n  keys.state.shard = { ...parent, decisions: new Map() };',
  },
  {
    name: 'lane-dropped-across-shards',
    what: "a driver's write to several shards is executed outside its lane",
    file: 'src/server/cluster/transactions/round.ts',
    find: 'lane?.once ?? onceOf(requests[0])',
    replace: "lane?.once ?? (requests[0].type === 'lane-write' ? undefined : onceOf(requests[0]))",
  },
  {
    name: 'expired-session-settles-write',
    what: 'a node says that a repeated write has not taken effect because its session has expired',
    file: 'src/server/frontends/calls/errors.ts',
    find: 'return session === 0n;',
    replace: 'return session >= 0n;',
  },
  {
    name: 'driver-wait-outside-its-lane',
    what: "a driver's waiting pop is executed outside its lane, so a repeat loses the element that was taken",
    file: 'src/server/frontends/calls/executor.ts',
    find: 'call.requests = [inLane(request, place, once)];',
    replace:
      'if (call.waitMs === 0 || call.client.isRelaying) call.requests = [inLane(request, place, once)];',
  },
];
