import { describe, expect, it } from 'vitest';
import { Draft, type Records, TIMELESS } from '../../../sim/database/model/database.ts';
import { execute } from '../../../sim/database/model/execute.ts';
import { Generator } from '../../../sim/database/model/generator.ts';
import { UNPARSABLE } from '../../../sim/database/model/reply.ts';
import { commandsIn, type Request, wireOf } from '../../../sim/database/model/request.ts';
import { Syntax } from '../../../sim/database/model/syntax.ts';
import { TABLE } from '../../../sim/database/model/table.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { COMMAND_TABLE } from '../../../src/server/features/command_table.ts';

/** The commands that the generator does not draw, by the start of their verb. The first reason that matches counts. */
const EXCUSED: Readonly<Record<string, RegExp>> = {
  'it is a fixed text': / HELP$|^(COMMAND|MODULE LIST|ACL (CAT|GENPASS))$/,
  'a talk sends it: it only reports':
    /^(CONFIG GET|SLOWLOG LEN|MONITOR|(TRAFFIC|LATENCY) .*|OBJECT FREQ|CLIENT INFO|CLUSTER (SHARDS|MYSHARDID|REPLICAS)|ACL (GETUSER|USERS|DRYRUN)|SHARD (LIST|STATUS)|SENTINEL|PUBSUB .*)$/,
  'a talk sends it: it changes nothing that is stored':
    /^(SLOWLOG RESET|CLIENT (NO-EVICT|NO-TOUCH|UNBLOCK)|[PS]?UNSUBSCRIBE|(BG|LAST)?SAVE|BGREWRITEAOF)$/,
  'the audited clients send it themselves': /^(ERRORS|HELLO|SESSION|CLIENT SETNAME|USE|CONSISTENCY|AUTH)$/,
  'the feed reader and the subscribers send it': /^(FEED|[PS]?SUBSCRIBE)$/,
  'the listeners of changes send it': /^(FCALL|FUNCTION LOAD)$/,
  'a talk sends it: it is about functions': /^(FCALL_RO|FUNCTION )/,
  'a direct run sends it: it needs the number from an earlier reply': /^FT\.CURSOR /,
  'only the export tool reads its answer': /^EXPORT($|S )/,
  'the operator of the profile undo sends it': /^UNDO( |$)/,
  'a talk sends it: it exports or imports a value':
    /^((BF|CF|CMS|TOPK)\.[GS]ET(HEAD|BYTES|ITEMS?)|TDIGEST\.[GS]ETSTATE|TS\.([GS]ETLINKS|LOAD))$/,
  'it does not touch the records of an index': /^FT\.(DEL|EXPLAINCLI)$/,
  'the operator sends it': /^(SHARD|MEMBER|MERGE|FLUSH$)/,
  'a scene or a trial sends it':
    /^(ACL|BACKUP|STANDBY|SUCCESSION|SCRIPT|RESET|QUIT|INFO|ROLE|SLOWLOG|CLIENT|CLUSTER|CONFIG|WAIT|TIME|COMMAND )/,
};

function draw(seed: number, count: number): Request[] {
  const moment = { nowMs: () => 1e12, expiredThroughMs: () => 1e12, revision: () => 1, chosen: [] };
  let records: Records = new Map();
  const latest = () => new Draft(records, moment);
  const generator = new Generator({ random: new SimRandom(`${seed}`), latest, without: [] });
  return Array.from({ length: count }, () => {
    const [request, draft] = [generator.request('session'), latest()];
    execute(request, draft, 'one');
    records = draft.records();
    return request;
  });
}

describe('the generator', () => {
  const requests = Array.from({ length: 140 }, (_none, seed) => draw(seed, 400)).flat();
  const commands = requests.flatMap(({ action }) => commandsIn(action));

  it('sends every command of the server that no reason excuses', () => {
    const sent = new Set(
      [
        ...requests
          .filter(({ action }) => !('inert' in action) || action.answer !== null)
          .flatMap((one) => wireOf(one)),
        ...commands,
      ].flatMap(([verb, next]) => [verb, `${verb} ${next}`]),
    );
    const verbs = COMMAND_TABLE.all.flatMap((one) => one.subcommands?.all ?? [one]).map(({ verb }) => verb);
    const isExcused = (verb: string) => Object.values(EXCUSED).some((pattern) => pattern.test(verb));
    expect(verbs.filter((verb) => sent.has(verb) === isExcused(verb))).toEqual([]);
  });

  it('learns from the model that the parser refuses an XSETID below its MAXDELETEDID', () => {
    const draft = new Draft(new Map(), TIMELESS);
    const action = 'XSETID absent 0-1 MAXDELETEDID 1-0'.split(' ');
    expect(execute({ database: 1, action }, draft, 'one')).toBe(UNPARSABLE);
  });

  it('sends every option that the model has', () => {
    const missing = TABLE.flatMap(({ syntax, grammar }) => {
      const own = commands.filter((words) => grammar.literals.has(words[0]) && grammar.parse(words));
      const unsent = [...grammar.literals].filter((word) => !own.some((words) => words.includes(word)));
      return unsent.map((word) => `${syntax}: ${word}`);
    });
    expect(missing).toEqual([]);
  });
});

describe('a syntax', () => {
  const syntax = new Syntax('UNION #(key...) [WEIGHTS weight:number...] [MIN|MAX] timeout');

  it('parses counted, repeated and optional parts', () => {
    const args = syntax.parse('UNION 2 a b WEIGHTS 1 2 MAX 5'.split(' '));
    expect([args?.all('key'), args?.all('weight'), args?.has('MAX'), args?.has('MIN')]).toEqual([
      ['a', 'b'],
      ['1', '2'],
      true,
      false,
    ]);
    expect(args?.number('timeout')).toBe(5);
  });

  it.each(['UNION 2 a 5', 'UNION 1 a MIN MAX 5', 'UNION 1 a WEIGHTS 5', 'UNION 1 a'])(
    'refuses %s',
    (text) => {
      expect(syntax.parse(text.split(' '))).toBeNull();
    },
  );

  it('refuses at once, however many nested options it has', () => {
    expect(new Syntax(`GET ${'[[A]] '.repeat(60)}`).parse(['GET', 'B'])).toBeNull();
  });

  it('parses all that it draws', () => {
    const random = new SimRandom('1');
    for (let count = 0; count < 500; count++) {
      const words = syntax.draw({ random, word: (slot) => slot, repeats: () => random.between(1, 4) });
      for (const { slot, word } of syntax.parse(words)?.list ?? expect.unreachable(words.join(' ')))
        expect(slot ?? word).toBe(word);
    }
  });
});
