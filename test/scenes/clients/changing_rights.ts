/**
 * A user's ACL rules keep changing, also between MULTI and EXEC, while it sends commands. Exactly the forbidden ones must be
 * denied, and ACL LOG must count them. The audited world checks the answers of users, but never changes their rules.
 */

import { DATABASES } from '../../../sim/database/model/command.ts';
import { Draft, TIMELESS } from '../../../sim/database/model/database.ts';
import { isAllowed } from '../../../sim/database/model/execute.ts';
import { Generator } from '../../../sim/database/model/generator.ts';
import { isWords } from '../../../sim/database/model/request.ts';
import { drawRules, Rights } from '../../../sim/database/model/rights.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { FAMILIES } from '../../../sim/database/model/table.ts';
import { type Answer, describeAnswer, refused } from '../../../sim/database/spec/answer.ts';
import type { Caller } from '../../../sim/database/trials/cluster/caller.ts';
import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import { clusterScene } from '../rigs/scene.ts';

const STEPS = 40;
const DENIED = refused('NOPERM');
/** ACL rules to append to `+@all`, each with a pattern for the commands that it forbids. */
const BANS: readonly (readonly [string, RegExp])[] = [
  ['+get', /^$/],
  ['-GET -append -object|encoding', /^(GET|APPEND|OBJECT)$/],
  [
    '-@string +get +set',
    /^(J.*|[GS]ET.+|PSETEX|M[GS]ET.*|INCR.*|DECR.*|APPEND|STRLEN|SUBSTR|LCS|DELEX|DIGEST)$/,
  ],
  ['+del -del -memory -mset +mset', /^(DEL|MEMORY)$/],
  ['-@fast +@all -@slow +@read +@write +@scripting +@transaction -command|docs +acl', /^$/],
];

export const SCENES = [
  clusterScene(
    'exactly the commands that the latest rules forbid are denied and logged',
    (run) => new AccessTest(run).run(),
    { seeds: 4, changes: (random, { tinySizes }) => ({ nodes: random.pick([1, 2]), tinySizes }) },
  ),
];

class AccessTest {
  readonly #run: ClusterRun;
  readonly #generator: Generator;
  readonly #admin: Caller;
  readonly #user: Caller;
  #rules: Words = [];
  #banned = /^$/;
  /** The user is connected to this machine. */
  readonly #machine: Machine;

  constructor(run: ClusterRun) {
    run.start();
    this.#run = run;
    this.#generator = new Generator({
      random: run.random,
      latest: () => new Draft(new Map(), TIMELESS),
      families: FAMILIES.filter(({ name }) => /^(keys|string|number|json)$/.test(name)),
      without: [],
    });
    this.#admin = run.call(run.random.pick(run.machines));
    this.#machine = run.random.pick(run.machines);
    this.#user = run.call(this.#machine);
    this.#user.encoding = 'latin1';
    this.#changeRights();
  }

  run(): void {
    this.#user.ask('HELLO', this.#run.random.pick(['2', '3']), 'AUTH', 'ann', 'secret');
    this.#user.expect(['ACL', 'WHOAMI'], 'ann');
    this.#user.expect(['SELECT', `${DATABASES[0]}`], 'OK');
    for (let step = 0; step < STEPS; step++) {
      if (this.#run.random.chance(100)) this.#changeRights();
      if (this.#run.random.chance(500)) this.#multi();
      else this.#alone();
    }
    this.#checkLog();
    const session = String(this.#admin.ask('SESSION', 'OPEN'));
    this.#admin.expect(['SESSION', 'DO', session, '1', 'DEL', 'none'], 0);
    this.#user.expect(['SESSION', 'DO', session, '1', 'TXN', 'THEN'], refused('is not open'));
    this.#user.expect(['SESSION', 'CLOSE', session], 'OK');
    this.#admin.expect(['SESSION', 'DO', session, '2', 'DEL', 'none'], 0);
    this.#user.expect(['RESET'], 'RESET');
    this.#user.expect(['ACL', 'WHOAMI'], 'default');
  }

  #changeRights(): void {
    const { random } = this.#run;
    const [bans, banned] = random.pick(BANS);
    this.#rules = drawRules(random, []);
    const rules = ['resetkeys', 'allbuckets', ...this.#rules];
    this.#banned = banned;
    this.#admin.expect(
      ['ACL', 'SETUSER', 'ann', 'on', '>secret', 'allcommands', ...bans.split(' '), ...rules],
      'OK',
    );
    // The rules that ACL LIST shows must recreate the same user.
    const [listed] = this.#admin.ask('ACL', 'LIST') as string[];
    if (random.chance(500))
      this.#admin.expect(['ACL', 'SETUSER', 'ann', 'reset', ...listed.split(' ').slice(2)], 'OK');
    this.#run.settle();
  }

  /** ACL LOG must count every denial by its reason and object, and list the latest first. */
  #checkLog(): void {
    const denials = this.#user.errors.flatMap((text) => {
      const [, object, reason] =
        /NOPERM .* (?:run(?=.* command$)|access(?!.* command$)) the '(.*)' (\w+)/.exec(text) ?? [];
      return reason === undefined ? [] : [`${reason} ${object} ann`];
    });
    const auditor = this.#run.call(this.#machine);
    const entries = auditor.ask('ACL', 'LOG', '1000') as Answer[][];
    const logged = entries.flatMap((entry) =>
      Array<string>(Number(entry[1])).fill(`${entry[3]} ${entry[7]} ${entry[9]}`),
    );
    const ids = entries.map((entry) => Number(entry[15])).sort((a, b) => a - b);
    const isRight = logged[0] === denials.at(-1) && logged.sort().join() === denials.sort().join();
    if (!isRight || ids.some((id, at) => id !== at))
      throw new Error(`the denials were ${denials}, and ACL LOG is ${describeAnswer(entries)}`);
    auditor.expect(['ACL', 'LOG', 'RESET'], 'OK');
    auditor.expect(['ACL', 'LOG'], []);
  }

  #draw(): Words {
    for (;;) {
      const { database, action } = this.#generator.request('store', false, this.#rules);
      if (isWords(action) && database === DATABASES[0]) return action;
    }
  }

  readonly #may = (words: Words): boolean =>
    !this.#banned.test(words[0]) && isAllowed(words, Rights.of(this.#rules));

  #expect(words: Words, isPermitted: boolean): void {
    this.#user.expect(words, (actual) => (isPermitted ? (actual === DENIED ? 'no denial' : actual) : DENIED));
  }

  #alone(): void {
    const words = this.#draw();
    this.#expect(words, this.#may(words));
  }

  #multi(): void {
    const commands = Array.from({ length: this.#run.random.between(1, 3) }, () => this.#draw());
    this.#user.expect(['MULTI'], 'OK');
    for (const words of commands) this.#user.expect(words, this.#may(words) ? 'QUEUED' : DENIED);
    if (!commands.every(this.#may)) {
      this.#user.expect(['EXEC'], refused('Transaction discarded'));
      return;
    }
    if (this.#run.random.chance(400)) this.#changeRights();
    this.#expect(['EXEC'], commands.every(this.#may));
  }
}
