/** Known bugs of the server: routing, sessions of clients, identities. */
import type { Mutant } from './mutant.ts';

export const SERVER_MUTANTS: readonly Mutant[] = [
  {
    name: 'request-ids-restart',
    what: 'a node numbers its requests anew in each life, and takes answers to those of the life before',
    file: 'src/server/router.ts',
    find: '    this.#nextId = options.random.below(2 ** 20) * 2 ** 32 + options.random.below(2 ** 32);\n',
    replace: '    this.#nextId = 1;\n',
  },
  {
    name: 'lost-write-repeated',
    what: 'a write whose outcome is open is sent again',
    file: 'src/server/router.ts',
    find: 'if (isUnread || !isWriting(job)) {',
    replace: 'if (isUnread || !isWriting(job) || lastRead === null) {',
  },
  {
    name: 'goodbye-counts-too-few',
    what: 'the last request that a node has read before it stops is not counted, and is sent again to the next leader',
    file: 'src/server/last_read.ts',
    find: '    this.#last.set(group, id);\n',
    replace: '    this.#last.set(group, id - 1);\n',
  },
  {
    name: 'goodbye-for-earlier-connections',
    what: 'what a node that stops has not read of one connection is said to hold for those before it',
    file: 'src/server/router.ts',
    find: 'if (job.peer !== peer || job.isCutOff) continue;',
    replace: 'if (job.peer !== peer || (job.isCutOff && lastRead === null)) continue;',
  },
  {
    name: 'old-leader-awaited',
    what: 'what was sent to a leader waits for it, although another one leads by now',
    file: 'src/server/router.ts',
    find: '    this.#leaveDeposed();\n',
    replace: '',
  },
  {
    name: 'write-of-the-old-leader-repeated',
    what: 'a write that was sent to a leader is sent again to the next one, though it may have been carried out',
    file: 'src/server/router.ts',
    find: '      if (isWriting(job)) {\n        job.peerDeadlineMs',
    replace: '      if (isWriting(job) && job.run.length === 1) {\n        job.peerDeadlineMs',
  },
  {
    name: 'goodbye-unheard',
    what: 'what a node that stops has not read is told to be of unknown outcome',
    file: 'src/server/router.ts',
    find: 'const isUnread = lastRead !== null && id > lastRead;',
    replace: 'const isUnread = lastRead !== null && id < lastRead && false;',
  },
  {
    name: 'returned-forgotten-at-stop',
    what: 'a run that comes back is not answered when the node stops',
    file: 'src/server/router.ts',
    find: '    if (this.#stopped) this.#giveUp(job, STOPPING);\n',
    replace: '    if (this.#stopped) return;\n',
  },
  {
    name: 'writes-behind-a-refused-one',
    what: 'a write is proposed although one before it in its run was refused',
    file: 'src/replica/replica.ts',
    find: 'if (refusal !== null) break;',
    replace: 'if (refusal !== null) continue;',
  },
  {
    name: 'returned-run-repeated',
    what: 'a run that comes back is handed on whole, though a part of it was carried out',
    file: 'src/server/router.ts',
    find: 'if (refusal !== null && results.length + job.results.length === 0)',
    replace: 'if (refusal !== null)',
  },
  {
    name: 'reads-of-a-run-without-those-before',
    what: 'a read is answered although one before it in its run still waits for the time, and will see more',
    file: 'src/replica/read_runs.ts',
    find: "      if (result === 'due') {\n",
    replace:
      "      if (result === 'due' && results.length + 1 < reads.length) {\n" +
      '        const [late, ...others] = reads.slice(results.length);\n' +
      '        this.run(others, run.groupMs, (after) =>\n' +
      '          this.run([late], run.groupMs, (first) =>\n' +
      '            run.done({ results: [...results, ...first.results, ...after.results], refusal: null })));\n' +
      '        return;\n' +
      '      }\n' +
      "      if (result === 'due') {\n",
  },
  {
    name: 'rest-of-a-run-lost',
    what: 'what a long answer has left of a run is not carried out',
    file: 'src/server/session.ts',
    find: 'this.#slots = answered === this.#slots.length ? [] : this.#slots.slice(answered);',
    replace: 'this.#slots = [];',
  },
  {
    name: 'runs-overtake-each-other',
    what: 'a connection does not wait for its writes before it goes on',
    file: 'src/server/session.ts',
    find: '    this.#isAsking = true;\n    if (command.verb',
    replace: "    this.#isAsking = this.#kind !== 'write';\n    if (command.verb",
  },
  {
    name: 'answers-out-of-order',
    what: 'answers leave in another order than that of the commands',
    file: 'src/server/session.ts',
    find: 'answers.push(bytes);',
    replace: 'answers.unshift(bytes);',
  },
  {
    name: 'wait-begins-anew',
    what: 'each run of a pipeline waits for a leader by itself, longer in all than clients wait',
    file: 'src/server/front/leader_wait.ts',
    find: 'Math.max(this.#runArrivedAtMs, this.#progressAtMs)',
    replace: 'this.#clock.monotonicMs()',
  },
  {
    name: 'wait-used-up-by-work',
    what: 'the time that a pipeline was served counts as its wait for a leader, so a failover breaks it',
    file: 'src/server/front/leader_wait.ts',
    find: '    this.#progressAtMs = nowMs;\n',
    replace: '',
  },
  {
    name: 'write-outlives-its-client',
    what: 'a write that waits for a leader is carried out after its connection was reset',
    file: 'src/server/front/leader_wait.ts',
    find: '    if (this.#isGone) return true;\n',
    replace: '',
  },
  {
    name: 'proposed-write-waits-on',
    what: 'a write that is proposed or forwarded waits without a leader until its client has sent it again',
    file: 'src/server/router.ts',
    find: '    if (this.#leaderLostAtMs === null) return false;\n',
    replace: '    if (this.#leaderLostAtMs === null || nowMs > 0) return false;\n',
  },
  {
    name: 'heartbeats-behind-bulk',
    what: 'heartbeats wait behind large entries',
    file: 'src/server/peer_lanes.ts',
    find: '    return express.send(frame);\n',
    replace: '    return this.main.send(frame);\n',
  },
  {
    name: 'pings-behind-bulk',
    what: 'a peer is taken for gone while its ping waits behind a large entry',
    file: 'src/server/peer_acceptor.ts',
    find: '      this.#reportProgress(bytes.length);\n',
    replace: '',
  },
  {
    name: 'chunks-pile-up',
    what: 'a chunk of a snapshot is queued again each time it is asked for, faster than a slow link carries it',
    file: 'src/server/frame_batch.ts',
    find: '      if (this.#chunkEnd > 0 && sentBytes < this.#chunkEnd) return;\n',
    replace: '',
  },
  {
    name: 'no-links-to-new-members',
    what: 'a node does not talk to those who join',
    file: 'src/server/node.ts',
    find: '    replica.onMembersChange = () => this.#onMembersChange();\n',
    replace: '',
  },
  {
    name: 'damage-stops-a-node',
    what: 'a node stops when it meets a damaged table, although others hold what is in it',
    file: 'src/server/node_opening.ts',
    find: "{ damagedTables: 'quarantine', ",
    replace: "{ damagedTables: 'refuse', ",
  },
  {
    name: 'lost-disk-not-noticed',
    what: 'a founding node that comes back with an empty disk is taken for what it was',
    file: 'src/server/peers.ts',
    find: '    if (known !== null && known !== identity) {\n',
    replace: '    if (known !== null && known !== identity && known < 0) {\n',
  },
  {
    name: 'identities-in-memory',
    what: 'which directories the members have is forgotten with a restart',
    file: 'src/server/identity_registry.ts',
    find: 'for (const name of disk.list(directory)) {',
    replace: 'for (const name of disk.list(directory).slice(0, 0)) {',
  },
  {
    name: 'repeated-under-another-number',
    what: 'a client repeats a write that was not answered under a number of its own',
    file: 'src/client/once_writer.ts',
    find: '      this.#attempt(parts, (fate) => {\n',
    replace:
      "      const again = unheard === null || parts[1] !== 'DO' ? parts : [...parts.slice(0, 3), String(++this.#number), ...parts.slice(4)];\n      this.#attempt(again, (fate) => {\n",
  },
  {
    name: 'repeated-in-another-session',
    what: 'a client repeats a write of unknown outcome in another session when its own has expired',
    file: 'src/client/once_writer.ts',
    find: '        if (unheard !== null) {\n',
    replace: '        if (unheard !== null && session < 0) {\n',
  },
  {
    name: 'watch-of-the-first-key',
    what: 'of the keys of a WATCH only the first is watched',
    file: 'src/server/front/transaction_queue.ts',
    find: '    for (const [at, key] of keys.entries()) {\n',
    replace: '    for (const [at, key] of keys.slice(0, 1).entries()) {\n',
  },
  {
    name: 'discard-keeps-watches',
    what: 'DISCARD does not end the watches',
    file: 'src/server/front/conversation.ts',
    find: "without MULTI');\n        this.#endTransaction();\n",
    replace:
      "without MULTI');\n        const { watched } = this.#queue();\n        this.#endTransaction();\n        this.#queue().watched.push(...watched);\n",
  },
];
