/**
 * Runs the offline tools on a copy of a running node's disk, as a power cut would leave it. `verify` and `inspect` must find no
 * damage. Half of the copies then get a flipped bit. `repair` must turn each into a server that starts with whole collections
 * and no open transaction. Unless it reports a loss, that server has the node's keys.
 */
import { EnvelopeError } from '../../../../src/base/errors.ts';
import { sometimes } from '../../../../src/base/rare.ts';
import { hasKey } from '../../../../src/codec/slots.ts';
import { Target } from '../../../../src/directory/target.ts';
import { runSteps } from '../../../../src/io/steps.ts';
import { storeKey } from '../../../../src/kv/records/key_space.ts';
import { TIMED_TAG } from '../../../../src/kv/records/member_times.ts';
import { isLocked, lockName } from '../../../../src/kv/records/shard_state.ts';
import { decodeStored, NEVER } from '../../../../src/kv/records/stored_value.ts';
import { StateMachine } from '../../../../src/kv/state_machine.ts';
import type { HostedGroup } from '../../../../src/server/cluster/groups/hosted_group.ts';
import type { Node } from '../../../../src/server/node/node.ts';
import { FIRST_GROUP } from '../../../../src/server/options/node_options.ts';
import { clusterChecksum } from '../../../../src/server/peers/founders.ts';
import { inspect } from '../../../../src/tools/inspect/inspect.ts';
import type { Fields, Item } from '../../../../src/tools/inspect/item.ts';
import { type Repair, repairStore } from '../../../../src/tools/inspect/repair.ts';
import { verify } from '../../../../src/tools/inspect/verify.ts';
import type { SimDisk } from '../../../env/disk.ts';
import type { SimRandom } from '../../../env/random.ts';
import { DATABASES } from '../../model/command.ts';
import { bytesOf } from '../../model/reply.ts';
import { RecoveryMachine, type Settings, unobserved } from '../checks/power_cut.ts';
import { DATA } from '../lifecycle.ts';
import { PORT } from '../members.ts';
import { type Actor, repeat } from '../profiles/profile.ts';
import type { Audited } from './audited.ts';
import { problemOfRecords } from './records.ts';

const EVERY_MS = 700;
const REPAIRED = '/repaired';
const LISTEN = { host: 'repaired', port: PORT };

export function startRepairs({ world, keys }: Audited): Actor {
  const random = world.random.fork('repairs');
  const onCalm = repeat(world, EVERY_MS, () => {
    const { id, node, disk } = random.pick(world.machines);
    if (node === null || node.isStopped || world.atlas.isInjured(id)) return;
    sometimes('the disk of a running node is repaired');
    unobserved(world, () => {
      disk.setLookedAt(true);
      const machine = new RecoveryMachine(disk);
      try {
        const files = verifiedFiles(machine);
        checkSmallFiles(new RecoveryMachine(disk), node, random);
        const damaged = files.length > 0 && random.chance(500) ? random.pick(files) : null;
        if (damaged !== null) flipBit(machine.disk, damaged, random);
        const repaired = repair(machine, random.pick(['around', 'until']));
        if (repaired !== null) {
          const server = startServer(machine, world.lifecycle.settings(id), repaired);
          // Damage to the last records of a log looks like a torn tail.
          if (repaired.losses.length === 0 && !damaged?.endsWith('.log')) compare(node, server, keys);
        }
      } catch (error) {
        world.fail('repair', `a copy of the disk of node ${id}: ${(error as Error).stack}`);
      }
      disk.setLookedAt(false);
    });
  });
  return { features: ['repairs'], onCalm };
}

/** The tables and segments in use. */
function verifiedFiles(machine: RecoveryMachine): string[] {
  const { disk } = machine.seams;
  const { damage, unknown, leftovers } = verify(disk, DATA);
  if (damage.length + unknown.length > 0) throw new Error(`verify reports ${damage[0]?.what ?? unknown}`);
  const isUsed = (path: string): boolean => !leftovers.some((leftover) => path.startsWith(leftover));
  const files = machine.disk.files().filter((path) => /\/table-\d+$|\.log$/.test(path) && isUsed(path));
  for (const path of files) {
    const damaged = itemsOf(machine, path).find(({ type }) => type === 'damage');
    if (damaged !== undefined) throw new Error(`inspect reports ${damaged.fields.what} in ${path}`);
  }
  return files;
}

function itemsOf({ seams }: RecoveryMachine, path: string): Item[] {
  return [...inspect(seams.disk, path, { values: 'shown' })];
}

/**
 * `inspect` leads from `CURRENT` to a manifest and its tables, and shows the first group's vote. It and `verify` report a flipped
 * bit in `CURRENT` or an identity.
 */
function checkSmallFiles(machine: RecoveryMachine, node: Node, random: SimRandom): void {
  const { disk } = machine;
  const fieldsOf = (path: string, type: string): Fields[] =>
    itemsOf(machine, path).flatMap((item) => (item.type === type ? [item.fields] : []));
  const current = `${DATA}/tables/CURRENT`;
  const paths = disk.files();
  if (!paths.includes(current)) return;
  const manifest = paths.find(
    (path) =>
      Number(/^\/data\/tables\/manifest-(\d+)$/.exec(path)?.[1]) === fieldsOf(current, 'current')[0].manifest,
  );
  const [{ tables }] = fieldsOf(manifest ?? 'the manifest of CURRENT', 'state');
  const numbers = paths.map((path) => Number(/^\/data\/tables\/table-(\d+)$/.exec(path)?.[1]));
  const missing = (tables as readonly Fields[]).find(({ table }) => !numbers.includes(Number(table)));
  if (missing !== undefined) throw new Error(`inspect lists the table ${missing.table}, which has no file`);
  const votes = paths.filter((path) => /^\/data\/vote-[ab]$/.test(path));
  const { term, vote } = node.groups.get(FIRST_GROUP)?.hardState.durable ?? { term: 0, vote: null };
  const shown = votes.flatMap((path) => fieldsOf(path, 'vote'));
  if (vote !== null && !shown.some((one) => one.term === term && one.vote === vote))
    throw new Error(`inspect shows ${JSON.stringify(shown)}, and not the vote for ${vote} in term ${term}`);
  const path = random.pick([current, ...paths.filter((one) => /\/identity-\d+$/.test(one))]);
  const offset = random.below(disk.sizeOf(path));
  disk.flipByte(path, offset);
  if (
    fieldsOf(path, 'damage').length === 0 ||
    !verify(machine.seams.disk, DATA).damage.some((one) => one.path === path)
  )
    throw new Error(`inspect or verify misses the damage at ${offset} of ${path}`);
}

function flipBit(disk: SimDisk, path: string, random: SimRandom): void {
  // Preallocated zeros fill most of a segment.
  const used = disk.readRaw(path).findLastIndex((byte) => byte !== 0) + 1;
  if (used > 0) disk.flipByte(path, random.below(used));
}

/** Returns null if the node has no keys to repair. */
function repair(machine: RecoveryMachine, log: 'around' | 'until'): Repair | null {
  const { disk, clock } = machine.seams;
  const options = { clock, as: 'server', log, onProgress: () => {} } as const;
  const steps = repairStore(disk, DATA, new Target(disk, REPAIRED), options);
  const outcome = machine.finish<Repair>((done) => runSteps(steps, clock, () => null, done));
  if (outcome instanceof EnvelopeError && outcome.code === 'USAGE') return null;
  if (outcome instanceof Error) throw outcome;
  return outcome;
}

function startServer(machine: RecoveryMachine, settings: Settings, { losses }: Repair): Node {
  const alone = { id: 1, identity: 0, members: [LISTEN], listen: LISTEN, cluster: clusterChecksum([LISTEN]) };
  const server = machine.recover({ ...settings, ...alone, directory: REPAIRED });
  if (server instanceof Error) throw server;
  const isReady = (group: HostedGroup): boolean =>
    group.replica.isLeader &&
    isAtRest(group) &&
    !group.stateMachine.hasBacklog &&
    !group.stateMachine.shard?.intents.size;
  const error = machine.runUntil(() => [...server.groups.values()].every(isReady));
  if (error !== null) throw error;
  for (const { store } of server.groups.values()) {
    const problem = problemOfRecords(store);
    // A lost delete brings back records that nothing reads.
    const isHarmless = losses.length > 0 && problem?.includes('member records belong to no key');
    if (problem !== null && !isHarmless) throw new Error(`after the repair, ${problem}`);
  }
  return server;
}

function isAtRest({ replica, log }: HostedGroup): boolean {
  return (
    replica.appliedIndex === log.lastIndex && log.durableIndex === log.lastIndex && !replica.isInstalling
  );
}

function compare(node: Node, server: Node, keys: readonly string[]): void {
  for (const bucket of DATABASES.map((database) => `db${database}`)) {
    for (const key of keys) {
      const [had, has] = [node, server].map((one) => recordOf(one, bucket, bytesOf(key)));
      if (had === 'unsettled' || (had !== null && mayExpire(had))) continue;
      if (`${had}` !== `${has}`) throw new Error(`${key} of ${bucket} was [${had}], and is [${has}]`);
    }
  }
}

/** The repaired server's time goes on, so it may sweep the key or some of its fields. */
function mayExpire(record: Uint8Array): boolean {
  const { expiresAtMs, tag } = decodeStored(record);
  return expiresAtMs !== NEVER || tag === TIMED_TAG;
}

/** A key is unsettled while its log has entries to apply, a transaction locks it, or its shard is splitting or elsewhere. */
function recordOf(node: Node, bucket: string, key: Uint8Array): Uint8Array | null | 'unsettled' {
  const groups = [...node.groups.values()].filter(({ stateMachine }) => hasKey(stateMachine.shard, key));
  if (groups.length !== 1 || !isAtRest(groups[0])) return 'unsettled';
  const [{ store }] = groups;
  const machine = new StateMachine(store);
  if (machine.shard !== null && isLocked(machine.shard, lockName({ bucket, key }))) return 'unsettled';
  return machine.has(bucket, key) ? new Uint8Array(store.get(storeKey(bucket, key)) ?? []) : null;
}
