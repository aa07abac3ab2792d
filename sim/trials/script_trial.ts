/**
 * Clients at three nodes count on one key, by pipelined scripts that read and write it and by INCR. Every count is told once, none is
 * lost, and no script is refused or run twice, unless the leader is cut off meanwhile. Then a watched key changes under a transaction with a script.
 */
import type { SimRandom } from '../random.ts';
import { describeAnswer } from '../reference/answer.ts';
import { Caller, settle } from './caller.ts';
import { NodeGroup } from './node_group.ts';
import { type Mark, runTrial } from './trial.ts';

const COUNT = [
  'EVAL',
  "local n = (redis.call('GET', KEYS[1]) or 0) + 1 redis.call('SET', KEYS[1], n) return n",
  '1',
  'n',
];
const ROUNDS = 4;
const NOT_DONE = /^!(ERR|TRYAGAIN|CLUSTERDOWN) no leader$/;

export function tryScripts(random: SimRandom, mark: Mark = () => {}): string | null {
  return runTrial(random, mark, ['slow-script'], () => {
    const group = new NodeGroup({ random, machines: 3, nodeOptions: () => ({}) });
    for (const machine of group.machines) group.boot(machine);
    settle(group);
    const network = group.attachOutside('clients');
    const callers = [...group.hosts, ...group.hosts].map((host) => new Caller(group, network, host));
    for (const caller of callers) caller.ask('HELLO', random.pick(['2', '3']));
    const counts = new Set<number>();
    let unknown = 0;
    for (let round = 1; round <= ROUNDS; round++) {
      const before = group.leader?.groupLog.lastIndex ?? 0;
      const sent = callers.map((caller) => {
        const commands = Array.from({ length: random.between(1, 4) }, () =>
          random.chance(700) ? COUNT : ['INCR', 'n'],
        );
        caller.send(...commands);
        group.advance(random.below(2));
        return commands;
      });
      const lost =
        round === ROUNDS && random.chance(500)
          ? group.machines.find(({ node }) => node === group.leader)
          : undefined;
      if (lost !== undefined) {
        group.cutOff(lost);
        group.advance(random.between(200, 1200));
        group.network.healAll();
      }
      for (const [at, caller] of callers.entries()) {
        let last = 0;
        for (const told of sent[at].map(() => caller.next())) {
          if (typeof told === 'number' && told > last && !counts.has(told)) {
            counts.add(told);
            last = told;
          } else if (lost !== undefined && String(told).startsWith('!ERR unknown outcome')) unknown++;
          else if (lost === undefined || !NOT_DONE.test(String(told)))
            throw new Error(`counting after ${last} was answered ${describeAnswer(told)}`);
        }
      }
      settle(group);
      const entries = (group.leader?.groupLog.lastIndex ?? 0) - before;
      if (lost === undefined && entries !== sent.flat().length)
        throw new Error(`${sent.flat().length} commands have taken ${entries} entries`);
    }
    const [one, other] = [0, 1].map(() => new Caller(group, network, `node${group.leader?.replica.leader}`));
    one.expect(['GET', 'n'], (told) =>
      Number(told) >= Math.max(...counts) && Number(told) <= counts.size + unknown
        ? told
        : String(counts.size),
    );
    one.expect(['WATCH', 'w'], 'OK');
    other.expect(['SET', 'w', '7'], 'OK');
    one.expect(['MULTI'], 'OK');
    one.expect(COUNT.with(-1, 'w'), 'QUEUED');
    one.expect(['EXEC'], null);
    other.expect(['GET', 'w'], '7');
  });
}
