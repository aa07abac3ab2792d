/** Talks that begin something, let an operator change the cluster under it, and then see whether it has kept its promise. */

import { DENIED } from '../../../model/execute.ts';
import { describe, ErrorReply, matches, Refusal, type Reply } from '../../../model/reply.ts';
import type { Words } from '../../../model/syntax.ts';
import { routesBetween } from '../../../world/faults/faults.ts';
import { FUNCTIONS } from '../clients/functions.ts';
import { SPREAD_MS, shardsOf } from '../helpers/cluster.ts';
import { isQuiet } from '../helpers/conditions.ts';
import { times } from '../helpers/lists.ts';
import { AT_NODES, doubtedTopics, preferring, SCRATCH, type Talk, type Topic, talk } from '../talk.ts';

const STOP_MS = 10_000;
const REJOIN_MS = 1200;
/** Longer than a node trusts its copy of the users. */
const UNTRUSTED_MS = 5200;
const MOVE_MS = 30_000;
const SHRUNK_TO = 3;
const SHRINK_STEP_MS = 150;

export const PROMISES: Topic = {
  name: 'promises',
  slots: { count: ['1', '2', '5'], node: ['1', '2', '3'], revocation: ['resetkeys', '-@all', 'off'] },
  rows: [
    talk('REVOKE revocation', revoke),
    ...preferring(
      { nodes: 3 },
      talk('ROLL count', roll),
      talk('OUTDATE (USER|FUNCTION) [LONG]', outdate, ['node']),
    ),
    ...preferring({ nodes: 4, splits: [8000] }, talk('EVACUATE node', evacuate, AT_NODES)),
    ...preferring(
      { nodes: 4, spares: 1, splits: [8000] },
      talk('SHRINK [LEAD|CRASH|REFUSED]', shrink, ['node']),
    ),
  ],
};

/** Cursors survive when the nodes restart one by one. */
function roll(first: Talk): void {
  const { state, args } = first;
  const { world, setup } = state;
  if (state.isDisturbed || state.isArmed || setup.nodes < 3) return;
  const keys = times(args.number('count') + 1, (at) => `rolled key ${at}`);
  const scan = (cursor: Reply, count: number) =>
    first.aside(SCRATCH + 2).ask(['SCAN', `${cursor}`, 'COUNT', `${count}`]);
  first.aside(SCRATCH + 2).expect('OK', ['MSET', ...keys.flatMap((key) => [key, 'v'])]);
  const pages = keys.slice(1).map((_key, at) => scan(0, at + 1) as readonly [string, string[]]);
  for (const machine of world.inService()) {
    state.onFault('stop', [machine.id]);
    world.inject({ kind: 'stop', node: machine.id });
    state.runUntil(STOP_MS, () => !machine.process.alive);
    world.inject({ kind: 'boot', node: machine.id });
    world.advance(REJOIN_MS);
  }
  for (const [cursor, page] of pages) {
    const rest = scan(cursor, 1000);
    first.compare(rest, ['0', keys.slice(page.length)]);
  }
}

/** A client that loses a right while it is blocked takes nothing afterwards. */
function revoke(first: Talk): void {
  const { state, harness, args } = first;
  if (!state.isCalm || state.isArmed) return;
  const t = first.aside();
  t.askAll([
    ['DEL', 'revoked'],
    ['ACL', 'SETUSER', 'carl', 'on', 'nopass', '~*', '+@all'],
  ]);
  state.world.advance(SPREAD_MS);
  const waiter = harness.lineOf(`carl@${t.line.entrance.node || 'proxy'}`);
  try {
    t.compare(
      waiter.ask([
        ['AUTH', 'carl', 'any'],
        ['SELECT', `${SCRATCH}`],
      ]),
      ['OK', 'OK'],
    );
    waiter.mayClose = true;
    waiter.add({
      commands: [['BLPOP', 'revoked', '0']],
      onReplies: ([reply]) =>
        reply instanceof ErrorReply ||
        state.world.fail('talk', `after ${first.words.join(' ')}, BLPOP has answered ${reply}`),
    });
    waiter.flush();
    state.world.advance(SPREAD_MS);
    t.expect('OK', ['ACL', 'SETUSER', 'carl', args.one('revocation')]);
    state.world.advance(SPREAD_MS);
    t.expect(1, ['RPUSH', 'revoked', 'v']);
    state.world.advance(SPREAD_MS);
    t.expect(1, ['LLEN', 'revoked']);
  } finally {
    waiter.leave();
  }
}

/** The client's node misses a change, and must not act on its old copy: neither while it is cut off, nor when it returns. */
function outdate(first: Talk): void {
  const { state, args, harness } = first;
  const { world, setup } = state;
  const { node } = first.line.entrance;
  if (state.isDisturbed || state.isArmed || setup.nodes < 3 || node === world.leader()) return;
  const admin = first.as(`admin@${world.leader()}`);
  const version = (answer: string): Words =>
    args.has('USER')
      ? ['ACL', 'SETUSER', 'dora', 'on', 'nopass', '~*', answer === 'old' ? '+@all' : '-@all']
      : [
          'FUNCTION',
          'LOAD',
          'REPLACE',
          `#!lua name=dated\nredis.register_function('dated', function() return '${answer}' end)`,
        ];
  const use = args.has('USER')
    ? [
        ['AUTH', 'dora', 'any'],
        ['EVAL', "return 'old'", '0'],
      ]
    : [['FCALL', 'dated', '0']];
  const ask = (): Reply => {
    const line = harness.lineOf(`dora@${node}`);
    const replies = line.ask(use) ?? [];
    line.leave();
    return replies.find((reply) => reply instanceof ErrorReply) ?? replies.at(-1) ?? null;
  };
  if (args.has('FUNCTION')) harness.once(doubtedTopics).add(FUNCTIONS);
  admin.ask(version('old'));
  world.advance(SPREAD_MS);
  first.compare(ask(), 'old');
  const routes = routesBetween(
    node,
    world.machines.flatMap(({ id }) => (id === node ? [] : id)),
  );
  state.onFault('cut', [node]);
  world.inject({ kind: 'cut', routes });
  admin.expect(args.has('USER') ? 'OK' : 'dated', version('new'));
  if (args.has('USER') || args.has('LONG')) world.advance(UNTRUSTED_MS);
  const answers = [ask()];
  world.inject({ kind: 'join', routes });
  if ([...answers, ask(), ask()].includes('old')) first.fail(`node ${node} has acted on its old copy`);
  const isNew = (): boolean => matches(args.has('USER') ? DENIED : 'new', ask());
  state.settle(MOVE_MS, () =>
    isNew() ? null : { check: 'talk', message: `node ${node} has not learnt of the change` },
  );
}

/** Moves each replica of the node elsewhere. Every move that is acknowledged must happen. */
function evacuate(t: Talk): void {
  const { state, args } = t;
  const from = args.number('node');
  if (state.isDisturbed || state.isArmed || state.setup.nodes < 4) return;
  if (!`${t.ask(['SHARD', 'STATUS'])}`.includes('settled:yes')) return;
  state.isRearranged = true;
  let moves = shardsOf(t).flatMap(({ first, voters }) => {
    const to = state.world.inService().find(({ id }) => !voters.includes(id))?.id ?? from;
    return t.ask(['SHARD', 'MOVE', `${first}`, `${from}`, `${to}`]) === 'OK' ? { first, to } : [];
  });
  state.settle(MOVE_MS, () => {
    moves = moves.filter(
      ({ first, to }) => !shardsOf(t).some((shard) => shard.first === first && shard.voters.includes(to)),
    );
    return moves.length === 0
      ? null
      : { check: 'talk', message: `shard ${moves[0].first} has not moved to node ${moves[0].to}` };
  });
}

/** The first members stay, also if one that goes leads or is down. If one that stays is down, the shards would lack a replica. */
function shrink(t: Talk): void {
  const { state, args } = t;
  const { world, setup } = state;
  const idsOf = (): number[] => world.members.committed.members.map(({ id }) => id);
  const [before, { node }] = [idsOf(), t.line.entrance];
  const words = ['MEMBER', 'SHRINK', `${SHRUNK_TO}`];
  const last = before.length;
  if (!isQuiet(t) || state.isRearranged !== (setup.splits?.length ?? 0) > 0 || !setup.spares) return;
  if (last !== SHRUNK_TO + 1 || node === last || !world.members.mayShrinkBy([last])) return;
  state.onFault('member', [last]);
  const down = args.has('CRASH')
    ? last
    : args.has('REFUSED') && state.isRearranged
      ? (node % SHRUNK_TO) + 1
      : null;
  if (args.has('LEAD')) world.inject({ kind: 'command', node, text: `MEMBER TRANSFER ${last}` });
  if (down !== null) {
    state.onFault('crash', [down]);
    world.inject({ kind: 'crash', node: down });
  }
  world.advance(REJOIN_MS);
  if (down !== null && down !== last) {
    t.expect(new Refusal('must not shrink'), words);
    t.compare(idsOf(), before);
    return;
  }
  let reply: Reply = null;
  for (let ms = 0; reply !== 'OK'; ms += SHRINK_STEP_MS) {
    if (ms > MOVE_MS) t.fail(`after ${MOVE_MS} ms still gets ${describe(reply)}`);
    world.advance(SHRINK_STEP_MS);
    reply = t.ask(words);
  }
  t.compare(idsOf(), before.slice(0, SHRUNK_TO));
}
