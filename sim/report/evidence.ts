/**
 * Reduces a history that is not linearizable to the few operations that show it, and says in one sentence what is wrong.
 *
 * Leaving operations out would invent contradictions: a read is wrong without the write of its value. So an operation
 * counts as needless if the contradiction stays when nothing is known of its outcome.
 */
import { alignColumns } from '../check/describe.ts';
import type { Operation } from '../check/history.ts';
import { checkLinearizability } from '../check/linearizability.ts';
import { describeAnswer, describeOperation, describeValue, isWriting } from './operation_label.ts';
import { seconds } from './seconds.ts';

/** A check that gives up, or one too many, only leaves more operations marked. */
const STATES_MAX = 5000;
const CHECKS_MAX = 200;

/** @param prefix A history that ends with its wrong answer, as `checkLinearizability` gives it. */
export function fewestOperations(prefix: readonly Operation[]): Operation[] {
  const needed = withoutOverwritten(neededIn(prefix));
  const seen = new Set(needed.flatMap(({ kind, result }) => (kind === 'get' ? (result ?? []) : [])));
  // A value that several operations have written is explained by the last of them.
  const origins = [...seen]
    .filter((value) => needed.every(({ argument }) => argument !== value))
    .map((value) => prefix.findLast(({ argument }) => argument === value));
  return prefix.filter((one) => needed.includes(one) || origins.includes(one));
}

/** Tries to forget the outcomes of ever smaller runs of operations, the oldest first. */
function neededIn(prefix: readonly Operation[]): Operation[] {
  let needed = prefix.filter(({ returnedAt }) => returnedAt !== null);
  let checks = 0;
  for (let size = Math.ceil(needed.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let at = 0; at < needed.length && checks++ < CHECKS_MAX;) {
      const fewer = needed.toSpliced(at, size);
      if (contradict(prefix, new Set(fewer))) needed = fewer;
      else at += size;
    }
  }
  return needed;
}

function contradict(prefix: readonly Operation[], known: ReadonlySet<Operation>): boolean {
  const history = prefix.flatMap((one): Operation[] => {
    if (known.has(one) || one.returnedAt === null) return [one];
    return isWriting(one) ? [{ ...one, returnedAt: null, result: null, isRepeated: true }] : [];
  });
  return checkLinearizability(history, { statesMax: STATES_MAX }).ok === false;
}

/** Drops the operations that ended before their key's last overwrite began, except the latest. */
function withoutOverwritten(needed: readonly Operation[]): readonly Operation[] {
  const answer = wrongAnswerIn(needed);
  const write = answer && lastOverwriteBefore(answer, needed);
  if (write === undefined || needed.some(({ key, parts }) => key !== write.key || parts !== undefined))
    return needed;
  const overwritten = needed.filter((one) => endOf(one) < write.invokedAt).slice(0, -1);
  return needed.filter((one) => !overwritten.includes(one));
}

/** The operation that was answered last. */
export function wrongAnswerIn(evidence: readonly Operation[]): Operation | undefined {
  return byEnd(evidence).findLast(({ returnedAt }) => returnedAt !== null);
}

function lastOverwriteBefore(answer: Operation, evidence: readonly Operation[]): Operation | undefined {
  return byEnd(evidence).findLast(
    (one) => ['set', 'delete'].includes(one.kind) && one.key === answer.key && endOf(one) < answer.invokedAt,
  );
}

export interface Witnesses {
  /** As the subject of a sentence. */
  readonly client: string;
  /** The node that has answered, if it is known. */
  readonly node: string | null;
}

/** @param check `expiry`: the evidence is a write, and a read after its value has expired. */
export function describeWrongAnswer(
  check: 'linearizability' | 'expiry',
  evidence: readonly Operation[],
  { client, node }: Witnesses,
): string {
  const answer = wrongAnswerIn(evidence);
  if (answer === undefined) return 'No order of the operations explains their answers.';
  const ends = evidence.filter(({ returnedAt }) => returnedAt !== null).map((one) => seconds(endOf(one)));
  const at = (one: Operation): string => seconds(endOf(one), new Set(ends).size < ends.length ? 6 : 3);
  const got =
    answer.kind === 'get'
      ? `read ${answer.key} = ${describeValue(answer.result)}`
      : `got ${describeAnswer(answer) ?? 'OK'} for “${describeOperation(answer)}”`;
  const what = `${client} ${got}${node === null ? '' : ` from ${node}`} at ${at(answer)}`;
  const others = byEnd(evidence).filter((one) => one !== answer);
  if (check === 'expiry')
    return `${what}, but the value that was written at ${at(others[0] ?? answer)} had expired.`;
  // The latest operation that had ended before the answer was asked for is usually the one that it contradicts.
  const last = others.findLast((one) => endOf(one) < answer.invokedAt);
  const before = `before the ${answer.kind === 'get' ? 'read' : 'request'} began`;
  if (
    last === undefined ||
    (answer.kind === 'get' && [last.argument, last.result].includes(answer.result) && answer.result !== null)
  )
    return `${what}, which no order of the operations explains.`;
  if (last.isNarrowed)
    return `${what}, but “${describeOperation(last)}” had taken effect by ${at(last)}, ${before}.`;
  if (last.kind === 'set' && last.key === answer.key)
    return `${what}, but ${describeValue(last.argument)} was acknowledged at ${at(last)}, ${before}.`;
  if (last.kind === 'get' && last.key === answer.key)
    return `${what}, but ${describeValue(last.result)} was read at ${at(last)}, ${before}.`;
  const result = describeAnswer(last);
  const ended = result === null ? 'was acknowledged' : `was answered with ${result}`;
  return `${what}, but “${describeOperation(last)}” ${ended} at ${at(last)}, ${before}.`;
}

/** The sentence, and a table of the evidence. `node` has given the answer, if that is known. */
export function explainWrongAnswer(
  check: 'linearizability' | 'expiry',
  evidence: readonly Operation[],
  node: string | null,
): string {
  const client = `Client ${wrongAnswerIn(evidence)?.client}`;
  return `${describeWrongAnswer(check, evidence, { client, node })}\n${formatEvidence(evidence)}`;
}

export function formatEvidence(evidence: readonly Operation[]): string {
  const rows = evidence.map((one) => [
    seconds(one.invokedAt, 6),
    one.returnedAt === null ? 'unknown' : seconds(one.returnedAt, 6),
    `client ${one.client}`,
    describeOperation(one),
    describeAnswer(one) ?? '',
  ]);
  return alignColumns([['began', 'ended', 'client', 'operation', 'answer'], ...rows]);
}

function endOf({ returnedAt }: Operation): number {
  return returnedAt ?? Number.POSITIVE_INFINITY;
}

function byEnd(operations: readonly Operation[]): Operation[] {
  return operations.toSorted((a, b) => endOf(a) - endOf(b) || a.id - b.id);
}
