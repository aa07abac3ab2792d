/** Translates a history of Jepsen's list-append workload for `checkListAppend`. */
import { EmptyHistoryError } from './empty_history.ts';
import { type HistoryField, HistoryFileError } from './history_field.ts';
import type { HistoryFile } from './history_file.ts';
import type { JepsenOperation } from './jepsen_events.ts';
import { microOperationsOf } from './jepsen_registers.ts';
import type { ListCall, ListStep } from './list_append/types.ts';

/** @throws HistoryFileError if it is no list-append history; EmptyHistoryError. */
export function expectListCalls(file: HistoryFile): ListCall[] {
  if (file.format === 'own') {
    for (const record of file.records)
      record.fail("is no event of Jepsen's, and --level takes only Jepsen's list-append histories");
    throw new EmptyHistoryError(0);
  }
  const appended = new Map<string, Map<string, HistoryField>>();
  return file.operations.map((operation) => listCallOf(operation, appended));
}

/** Null for any other history. The search for a linearization may still decide that, or else says what is malformed. */
export function listCallsIfAny(file: HistoryFile): ListCall[] | null {
  if (file.format === 'own') return null;
  try {
    const calls = expectListCalls(file);
    return calls.some(({ op }) => op.some(([type]) => type === 'append')) ? calls : null;
  } catch (error) {
    if (error instanceof HistoryFileError) return null;
    throw error;
  }
}

/** @param appended By key and element, the invocation that appends it. */
function listCallOf(operation: JepsenOperation, appended: Map<string, Map<string, HistoryField>>): ListCall {
  const { process, f, outcome, invocation, placed } = operation;
  if (f !== 'txn') invocation.fail(`a list-append history has only :txn, but no :${f}`);
  const micro = microOperationsOf(operation);
  const op = micro.map(({ type, key, value }): ListStep => {
    if (type === 'read') return [type, key];
    if (type === 'write') return value.fail('is written, but a list-append history has only :r and :append');
    const element = value.stored();
    const elements = appended.getOrInsertComputed(key, () => new Map());
    const first = elements.get(element);
    if (first !== undefined)
      value.refuse(`was appended to the key ${key} in ${first.where} too, but elements must be unique`);
    elements.set(element, invocation);
    return [type, key, element];
  });
  if (outcome !== 'ok') return { process, ...placed, op, result: { type: outcome } };
  const answers = micro.map(({ type, value }) =>
    type === 'read' && !value.isNull ? value.list((element) => element.stored()) : null,
  );
  return { process, ...placed, op, result: { type: outcome, value: answers } };
}
