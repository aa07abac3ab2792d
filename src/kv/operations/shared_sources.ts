/**
 * Applications send the same few scripts again and again, and a source may have tens of kilobytes. So a forwarded batch carries each
 * source once. A script that repeats an earlier one's has an empty source, and `sourceAt` names that one.
 */

import { malformed } from '../requests/field_codecs.ts';
import { isEvaluated, type Request, type Script } from '../requests/request.ts';
import type { RequestBatch } from './request_batch.ts';

const EMPTY = new Uint8Array(0);

/** Sources are the same if they are one object, as those from the script cache are. */
export function withSharedSources(batch: RequestBatch): RequestBatch {
  if (!batch.some(isEvaluated)) return batch;
  const places = new Map<Uint8Array, number>();
  return mapScripts(batch, (script) => {
    const sourceAt = places.get(script.source);
    if (sourceAt !== undefined) return { sourceAt, ...script, source: EMPTY };
    places.set(script.source, places.size);
    return script;
  });
}

/** @throws EnvelopeError `FORMAT` */
export function withOwnSources(batch: RequestBatch): RequestBatch {
  if (!batch.some(isEvaluated)) return batch;
  const sources: Uint8Array[] = [];
  return mapScripts(batch, (script) => {
    if (script.sourceAt === undefined) {
      sources.push(script.source);
      return script;
    }
    const { sourceAt, ...own } = script;
    const source = sources[sourceAt];
    if (source === undefined) throw malformed('a script names a source that its batch lacks');
    return { ...own, source };
  });
}

/** The bytes of the sources that repeat an earlier step's. */
export function repeatedSourceBytes(steps: readonly Request[]): number {
  const seen = new Set<Uint8Array>();
  let bytes = 0;
  for (const step of steps) {
    if (step.type !== 'script') continue;
    if (seen.has(step.source)) bytes += step.source.length;
    seen.add(step.source);
  }
  return bytes;
}

export function mapScripts(batch: RequestBatch, change: (script: Script) => Script): RequestBatch {
  return batch.map((request) => {
    if (request.type === 'script') return change(request);
    if (request.type !== 'program') return request;
    return { ...request, steps: request.steps.map((step) => (step.type === 'script' ? change(step) : step)) };
  });
}
