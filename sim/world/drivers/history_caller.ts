/** A caller of a driver that sends the world's workload, and records it in the history that the other clients share. */
import type {
  Answer,
  Body,
  GuardInit,
  Kind,
  OperationInit,
} from '../../../src/client/driver/engine/requests.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import type { Result } from '../../../src/wire/envelopedb_pb.ts';
import type { Operation, Part } from '../../check/history.ts';
import { AcknowledgedWrites } from '../checks/acknowledgements.ts';
import { commandsOf } from '../clients/dialect.ts';
import { bucketName, type RequestSource, type WorkloadRequest } from '../clients/workload.ts';
import type { SimDriver } from './sim_driver.ts';

type OperationKind = NonNullable<OperationInit['kind']>;

/** Calls without an order make the search for a linearization exponential. */
const CONCURRENT_MAX = 3;

export class HistoryCaller {
  readonly #driver: SimDriver;
  readonly #client: number;
  readonly #source: RequestSource;
  readonly #acknowledged: AcknowledgedWrites;

  constructor(driver: SimDriver, client: number, source: RequestSource) {
    this.#driver = driver;
    this.#client = client;
    this.#source = source;
    this.#acknowledged = new AcknowledgedWrites((...write) =>
      driver.world.invariants.committedIndexOf(...write),
    );
  }

  /** Starts a batch of calls at once, and calls `done` when all have ended. */
  step(done: () => void): void {
    const requests = this.#source.drawBatch().slice(0, CONCURRENT_MAX);
    let left = requests.length;
    for (const request of requests) this.#ask(request, () => --left === 0 && done());
  }

  #ask(request: WorkloadRequest, done: () => void): void {
    const { history } = this.#driver.world;
    const { kind, value, parts = [], guard } = request;
    const operation = this.#invoke(request);
    const bucket = bucketName(request.bucket);
    const send = <K extends Kind>(body: Body<K>, resultOf: (answer: Answer<K>) => string | null): void =>
      this.#driver.call(body, (ending) => {
        if (ending === 'refused') history.fail(operation);
        else if (ending === 'unknown') history.unknown(operation);
        else this.#onAnswer(operation, resultOf(ending));
        done();
      });
    if (kind === 'mget') {
      send<'getMany'>(
        { case: 'getMany', value: { bucket, keys: parts.map(({ key }) => utf8(key)) } },
        ({ entries }) => {
          operation.results = entries.map((entry) =>
            entry.value === undefined ? null : fromUtf8(entry.value),
          );
          return operation.results.map((text) => text ?? 'none').join(', ');
        },
      );
    } else if (kind === 'mset' || kind === 'txn' || kind === 'exec') {
      const guards = guard === undefined ? [] : [guardOf(bucket, guard.key, guard.expected)];
      const success = parts.map((part) => stepOf(bucket, part));
      send<'transaction'>({ case: 'transaction', value: { guards, success } }, ({ succeeded, results }) => {
        operation.results = results.map((result, at) => (parts[at].value === null ? textOf(result) : null));
        return succeeded ? '1' : '0';
      });
    } else if (kind === 'append' || kind === 'getset' || kind === 'drop') {
      const words = commandsOf(request, 'resp')[0].words.map(utf8);
      send<'command'>({ case: 'command', value: { bucket, words } }, (reply) =>
        reply.kind.case === 'data' ? fromUtf8(reply.kind.value) : null,
      );
    } else {
      const typed = { bucket, key: utf8(request.key), kind: kindOf(request, utf8(value ?? '')) };
      send<'operation'>({ case: 'operation', value: typed }, (result) => {
        if (kind === 'get') return textOf(result);
        return kind === 'increment' ? String(result.number) : String(Number(result.ok));
      });
    }
  }

  #invoke({ kind, bucket, key, value, expected, parts, guard }: WorkloadRequest): Operation {
    const { world, nowUs } = this.#driver;
    const operation = world.history.invoke(this.#client, `${bucket}/${key}`, kind, value, nowUs, {
      ...(expected !== undefined && { expected }),
      ...(guard && { guard: { ...guard, key: `${bucket}/${guard.key}` } }),
      ...(parts && { parts: parts.map((part) => ({ ...part, key: `${bucket}/${part.key}` })) }),
    });
    // Concurrent calls have no order. An entry is void if its session has expired, or its lane has moved on.
    operation.isRepeated = true;
    operation.mayBeVoid = true;
    return operation;
  }

  #onAnswer(operation: Operation, result: string | null): void {
    this.#driver.world.history.ok(operation, result, this.#driver.nowUs);
    const problem = this.#acknowledged.add(operation);
    if (problem !== null) this.#driver.fail(problem);
  }
}

function kindOf({ kind, value: text, expected = '' }: WorkloadRequest, value: Uint8Array): OperationKind {
  switch (kind) {
    case 'set':
      return { case: 'put', value: { value } };
    case 'cas':
      return { case: 'put', value: { value, condition: { case: 'ifValue', value: utf8(expected) } } };
    case 'setnx':
      return { case: 'put', value: { value, condition: { case: 'ifExists', value: false } } };
    case 'increment':
      return { case: 'increment', value: { by: BigInt(text ?? 0) } };
    case 'delete':
    case 'exists':
      return { case: kind, value: {} };
    default:
      return { case: 'get', value: {} };
  }
}

function guardOf(bucket: string, key: string, expected: string | null): GuardInit {
  const place = { bucket, key: utf8(key) };
  if (expected === null) return { ...place, operand: { case: 'revision', value: 0n } };
  return { ...place, operand: { case: 'value', value: utf8(expected) } };
}

function stepOf(bucket: string, { key, value }: Part): OperationInit {
  const kind: OperationKind =
    value === null ? { case: 'get', value: {} } : { case: 'put', value: { value: utf8(value) } };
  return { bucket, key: utf8(key), kind };
}

function textOf({ ok, value }: Result): string | null {
  return ok ? fromUtf8(value) : null;
}
