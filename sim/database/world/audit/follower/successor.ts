/**
 * The cluster that a promotion has made. Its clients are the primary's kind, and so is its oracle, which begins with the model's state at
 * the plan's moment.
 */

import type { Plan } from '../../../../../src/wire/backup/promotion.ts';
import type { Records } from '../../../model/database.ts';
import { Oracle } from '../../oracle/oracle.ts';
import { readsOfAll } from '../../oracle/reads_of_all.ts';
import { repeat } from '../../profiles/profile.ts';
import { type Audit, AuditedClient } from '../audited_client.ts';
import { EntryOrder } from '../history/entry_order.ts';
import { SWITCH_STEP_MS } from '../workload.ts';

/** No client of the primary has such an id. */
const FIRST_CLIENT = 100;
/** The clocks of the standby's machines drift by up to a fifth. */
const AGE_FACTOR = 1.6;

export class Successor {
  readonly plan: Plan;
  readonly hosts: readonly string[];
  readonly firstRecords: Records;
  readonly oracle: Oracle;
  readonly order: EntryOrder;
  readonly #audit: Audit;
  readonly #clients: readonly AuditedClient[];

  /** @param before The primary's entries, which must reach the plan's moment. */
  constructor(primary: Audit, before: EntryOrder, plan: Plan, hosts: readonly string[]) {
    const { world } = primary;
    const nowUs = (): number => world.scheduler.nowUs;
    const fail = (message: string): void => world.fail('oracle', `at the successor, ${message}`);
    const oracle = new Oracle({ nowUs, fail, ageFactor: AGE_FACTOR });
    this.plan = plan;
    this.hosts = hosts;
    this.firstRecords = before.recordsAt(plan.positions);
    oracle.timeline.beginWith(this.firstRecords, before.timesAt(plan.positions));
    if (plan.positions.length > 1) oracle.commitOrder.onBornSplit();
    Object.assign(oracle.indexedStrings, primary.oracle.indexedStrings);
    this.oracle = oracle;
    this.order = new EntryOrder(oracle.timeline, nowUs);
    oracle.commitOrder.watchers.add(this.order);
    const generator = primary.newGenerator(oracle.latest);
    this.#audit = { ...primary, oracle, generator, proxy: null, blocked: new Map(), successors: hosts };
    this.#clients = (['client', 'chaser', 'client'] as const).map(
      (role, at) => new AuditedClient(this.#audit, FIRST_CLIENT + at, role),
    );
  }

  /** Lets the clients send requests, until the returned function is called. */
  load(): () => void {
    const stop = repeat(this.#audit.world, SWITCH_STEP_MS, (nowMs) => {
      for (const client of this.#clients) client.step(nowMs);
    });
    return () => {
      stop();
      for (const client of this.#clients) client.leave();
    };
  }

  readAll(): void {
    new AuditedClient(this.#audit, 0, 'reader').askUntilAnswered(readsOfAll(this.oracle));
  }
}
