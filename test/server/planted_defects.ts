/** Plants defects in running nodes, and lets the nodes contain them until the test ends. Otherwise a defect fails its simulated node. */
import { onTestFinished } from 'vitest';
import { type Stage, setDefectReporter } from '../../src/base/defects.ts';
import { findOperation } from '../../src/kv/operations/operation.ts';
import type { Request } from '../../src/kv/requests/request.ts';

/** Returns the stages of the defects that are contained from now on. */
export function expectDefects(): Stage[] {
  const stages: Stage[] = [];
  setDefectReporter((_error, stage) => stages.push(stage));
  onTestFinished(() => setDefectReporter(null));
  return stages;
}

export function fail(): never {
  throw new TypeError('a planted defect');
}

/** Replaces a field until the test ends. */
export function plant(owner: object | null | undefined, name: string, wrong: unknown = fail): void {
  const fields = owner as Record<string, unknown>;
  const right = fields[name];
  if (right === undefined) throw new Error(`there is no field ${name}`);
  fields[name] = wrong;
  onTestFinished(() => {
    fields[name] = right;
  });
}

export function plantInOperation(type: Request['type'], trait: string, wrong: unknown = fail): void {
  plant(findOperation(type), trait, wrong);
}
