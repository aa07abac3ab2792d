/** Known bugs by which a healed group serves some of its clients and not others, or not for long. */
import type { Mutant } from './mutant.ts';

export const AVAILABILITY_MUTANTS: readonly Mutant[] = [
  {
    name: 'log-ahead-of-the-snapshot',
    what: 'the log does not wait for who fetches a snapshot: under load it needs one after the other',
    file: 'src/replica/log_retention.ts',
    find: 'Math.min(index, this.#neededIndex ?? index)',
    replace: 'index',
  },
  {
    name: 'newcomers-unheard',
    what: 'a leader does not read the requests of nodes that were added to the group',
    file: 'src/server/node.ts',
    find: "      case 'run':\n",
    replace: "      case 'run':\n        if (from > 3 && this.#options.members.length <= 3) return;\n",
  },
  {
    name: 'earlier-ids-of-a-new-life',
    what: 'a leader takes requests of a node that has started anew for repetitions of those before',
    file: 'src/server/node.ts',
    find: "      case 'run':\n",
    replace:
      "      case 'run':\n        this.seen ??= new Map();\n" +
      '        if (frame.id < (this.seen.get(from) ?? 0)) return;\n        this.seen.set(from, frame.id);\n',
  },
  {
    name: 'leader-leaves-again-and-again',
    what: 'a leader hands over whenever it has applied fifty more entries',
    file: 'src/replica/replica.ts',
    find: "    if (maybe('unasked-transfer')) this.transferLeadership(null);\n",
    replace:
      "    if (maybe('unasked-transfer') || this.appliedIndex % 50 === 0) this.transferLeadership(null);\n",
  },
  {
    name: 'heartbeats-too-often',
    what: 'a leader tells its followers eight times as often as needed that it is there',
    file: 'src/raft/leader.ts',
    find: '      this.#nextHeartbeatMs = core.nowMs + core.timing.heartbeatMs;\n',
    replace: '      this.#nextHeartbeatMs = core.nowMs + core.timing.heartbeatMs / 8;\n',
  },
  {
    name: 'hung-leader-stays',
    what: 'a leader whose disk hangs keeps its leadership',
    file: 'src/replica/disk_policy.ts',
    find: 'if (isOutrun) this.#handOver(nowMs);',
    replace: '',
  },
  {
    name: 'sick-node-campaigns',
    what: 'a node with a sick disk campaigns like any other',
    file: 'src/raft/core.ts',
    find: '    if (this.diskAdvice.abstains) return false;\n',
    replace: '',
  },
  {
    name: 'new-files-not-metered',
    what: 'a node does not notice that syncs of new files hang, such as those of a flush',
    file: 'src/server/disk/metered_disk.ts',
    find: 'new MeteredFile(this.#disk.create(path), this.#meter, this.#clock)',
    replace: 'this.#disk.create(path)',
  },
  {
    name: 'other-disks-taken-for-fast',
    what: 'a leader hands over when its disk is slow, even if all others are as slow',
    file: 'src/server/node.ts',
    find: 'if (report !== null) this.diskMonitor.onReport(from, report);',
    replace: '',
  },
  {
    name: 'elections-outrun-slow-disks',
    what: 'the election timeout does not wait for term files, so slow disks never elect a leader',
    file: 'src/replica/disk_policy.ts',
    find: 'raft.postponeElection(nowMs);',
    replace: '{}',
  },
];
