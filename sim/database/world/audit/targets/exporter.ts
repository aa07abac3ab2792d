/**
 * An operator exports the audited databases again and again, slowly, from a machine with the followers' faults. The records of each
 * export are imported into an empty model, which must then be the oracle's at one position between the export's call and its first
 * answer. Of the types that `redis_content.ts` leaves out, only the keys are compared. In the calm an export succeeds.
 */

import { Waits } from '../../../../../src/backup/waits.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import { ClientError } from '../../../../../src/client/client_error.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { BucketLink } from '../../../../../src/tools/exchange/bucket_link.ts';
import { type Asking, InstantReader, type Page } from '../../../../../src/tools/exchange/instant_reader.ts';
import { commandsOfEntry, toBuffer } from '../../../../../src/tools/exchange/record.ts';
import { DATABASES } from '../../../model/command.ts';
import {
  Draft,
  isLive,
  nameOf,
  type Stored,
  TIMELESS,
  TimedFields,
  visibleAt,
} from '../../../model/database.ts';
import { execute } from '../../../model/execute.ts';
import { bytesOf, describe, Refusal, textOf } from '../../../model/reply.ts';
import { PORT } from '../../members.ts';
import { timeIn, wallOffsetIn } from '../../oracle/timeline.ts';
import { type Actor, repeat } from '../../profiles/profile.ts';
import type { Audited } from '../audited.ts';
import { type Life, OutsideMachine } from '../follower/outside_machine.ts';
import { advanceUntil, knownMachines } from '../wire.ts';
import { contentOf, expiriesOf } from './redis_content.ts';

const STEP_MS = 100;
const TIMEOUT_MS = 4000;
const PATIENCE_MS = 60_000;
/** A read's time may be so far ahead of its shard's last entry, or of the wall clocks. */
const READ_AHEAD_MS = 30_000;
const IMPORTED = /^(DEL|SET(RANGE|BIT)?|PEXPIREAT|JSON\.SET|H(SET|PEXPIREAT)|RPUSH|[SZ]ADD|X[A-Z]+)$/;

/** What one export has covered and found. */
interface Export {
  readonly databases: readonly number[];
  readonly prefix: string;
  /** The positions in the timeline between which its instant lies. */
  readonly from: number;
  readonly to: number;
  readonly names: Set<string>;
  readonly draft: Draft;
}

export class Exporter implements Actor {
  readonly features = ['exports'];
  operations = 0;
  readonly #audit: Audited;
  readonly #machine: OutsideMachine;
  readonly #stopStorm: () => void;
  #isCalm = false;
  #lastError: Error | null = null;

  constructor(audit: Audited) {
    const { world } = audit;
    const faultPermille = world.random.fork('exporter').pick([0, 100, 300]);
    this.#audit = audit;
    this.#machine = new OutsideMachine('exporter', {
      world,
      program: (life) => this.#export(life),
      explains: (error) => {
        this.#lastError = error;
        return error instanceof ClientError;
      },
    });
    this.#stopStorm = repeat(world, STEP_MS, () => this.#machine.step(faultPermille));
  }

  onCalm(): void {
    this.#stopStorm();
    this.#isCalm = true;
    this.#machine.heal();
  }

  finish(): void {
    const [{ world }, { operations }] = [this.#audit, this];
    const hasEnded = (): boolean => this.operations > operations;
    for (let ms = 0; ms < PATIENCE_MS && !world.failed && !hasEnded(); ms += STEP_MS) {
      this.#machine.heal();
      advanceUntil(world, STEP_MS, hasEnded);
    }
    if (!hasEnded() && !world.atlas.isAnyInjured)
      this.#fail(`does not succeed in the calm: ${this.#lastError?.message}`);
    this.#machine.process.crash();
  }

  *#export(life: Life): Steps<void> {
    const [{ world, oracle, keys }, { random }] = [this.#audit, life];
    const hosts = (this.#isCalm ? world.inService() : knownMachines(world)).map(({ host }) => ({
      host,
      port: PORT,
    }));
    const first = random.below(hosts.length);
    const addresses = [...hosts.slice(first), ...hosts.slice(0, first)];
    const link = new BucketLink(
      { addresses, bucket: `db${DATABASES[0]}`, access: {}, timeoutMs: TIMEOUT_MS },
      life,
    );
    const scope = random.pick(['BUCKET', 'DATABASES'] as const);
    const prefix = random.chance(200) ? random.pick(keys).slice(0, random.pick([1, 4])) : '';
    const [waits, pauseMsMax] = [new Waits(life.clock), this.#isCalm ? 0 : random.pick([0, 20, 200])];
    function* run<Value>(asking: Asking<Value, Page>, onPage: (page: Page) => void): Steps<Value> {
      let next = asking.next([]);
      while (next.done !== true) {
        const step = next.value;
        if ('records' in step) onPage(step);
        else yield* waits.pause(random.between(0, pauseMsMax));
        next = asking.next('records' in step ? [] : yield* link.exchange(step));
      }
      return next.value;
    }
    try {
      const from = oracle.timeline.position;
      const reader = yield* run(
        InstantReader.open({ scope, prefix: toBuffer(bytesOf(prefix)), warn() {} }),
        () => {},
      );
      const found: Export = {
        databases: scope === 'BUCKET' ? [DATABASES[0]] : DATABASES,
        prefix,
        from,
        to: oracle.timeline.position,
        names: new Set(),
        draft: new Draft(new Map(), TIMELESS),
      };
      yield* run(reader.pages(), (page) => this.#import(found, page));
      yield* link.notify(reader.closing);
      this.#check(found);
    } finally {
      link.close();
    }
  }

  #import({ names, draft, databases }: Export, { bucket, records }: Page): void {
    // Other clients use the default bucket.
    if (bucket === 'default') return;
    const database = Number(bucket.slice('db'.length));
    for (const record of records) {
      const name = nameOf(database, textOf(record.key));
      if (!databases.includes(database)) this.#fail(`has ${name}, which it was not asked for`);
      if ('words' in record && !record.isFirst) {
        if (!names.has(name)) this.#fail(`has a part of ${name} before its first`);
      } else if (names.has(name)) this.#fail(`has ${name} twice`);
      names.add(name);
      for (const words of 'words' in record ? [record.words] : commandsOfEntry(record)) {
        const texts = words.map((word) => textOf(toBuffer(word)));
        // The model has no command for the times of a consumer.
        const action =
          texts[0] === 'XGROUP' && texts[1] === 'SETCONSUMER'
            ? texts.slice(0, 5).with(1, 'CREATECONSUMER')
            : texts;
        const answer = IMPORTED.test(action[0]) ? execute({ database, action }, draft, 'one') : null;
        if (answer instanceof Refusal)
          this.#fail(`has ${describe(action)}, which fails with ${answer.phrase}`);
      }
    }
  }

  #check(found: Export): void {
    const [{ oracle, keys }, { from, to, databases, prefix }] = [this.#audit, found];
    const names = new Set([
      ...databases.flatMap((database) =>
        keys.filter((key) => key.startsWith(prefix)).map((key) => nameOf(database, key)),
      ),
    ]);
    const stray = [...found.names].find((name) => !name.slice(name.indexOf(' ') + 1).startsWith(prefix));
    if (stray !== undefined) this.#fail(`has ${stray}, which it was not asked for`);
    this.operations++;
    if (from < oracle.timeline.oldest) return;
    sometimes('an export is compared with the oracle');
    const differences = new Set<string>();
    for (let position = to; position >= from; position--) {
      const difference = names
        .values()
        .map((name) => this.#differenceAt(found, position, name))
        .find(Boolean);
      if (!difference) return;
      differences.add(difference);
    }
    this.#fail(
      `shows no instant from ${oracle.timeline.at(from).atUs} us on: ${[...differences].slice(0, 5).join('; or ')}`,
    );
  }

  #differenceAt({ names, draft, from }: Export, position: number, name: string): string | null {
    const { world, oracle } = this.#audit;
    const { latest } = oracle.timeline;
    const stored = oracle.timeline.at(position).records.get(name);
    if (stored === undefined) return names.has(name) ? `${name} is missing` : null;
    const { key, content, expiresAtMs } = stored;
    const earliestMs = timeIn(oracle.timeline.at(from), key);
    const wallsMs = world.machines.map(({ clock }) => clock.wallMs() + wallOffsetIn(latest, key));
    const latestMs = Math.max(timeIn(latest, key), ...wallsMs) + READ_AHEAD_MS;
    const expiries = [expiresAtMs ?? 0, ...(content instanceof TimedFields ? content.expiries.values() : [])];
    // A correction of the clocks moves the Unix times of expiries.
    const hasTimes = latest.shards.every(({ earlierOffsetsMs }) => earlierOffsetsMs === undefined);
    const textOfKey = (one: Stored | undefined): string =>
      one === undefined || contentOf(stored) === null
        ? 'there'
        : `${contentOf(one)} ${hasTimes ? expiriesOf(one, Number) : ''}`;
    const shown = names.has(name) ? textOfKey(draft.find(name)) : null;
    const allowed = [earliestMs, ...expiries.filter((ms) => ms > earliestMs && ms <= latestMs)].map((ms) =>
      isLive(stored, ms) ? textOfKey(visibleAt(stored, ms)) : null,
    );
    return allowed.includes(shown) ? null : `${name} is ${describe(allowed[0])}, not ${describe(shown)}`;
  }

  #fail(what: string): void {
    this.#audit.world.fail('export', `an export ${what}`);
  }
}
