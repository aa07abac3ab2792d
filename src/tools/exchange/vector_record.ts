/**
 * A vector set as records of one command each, so that a set of any size streams: `begin` deletes the key, each `element` is a
 * VADD, and `expire` comes last, because a set exists only while it has elements.
 */

/** Named as in VINFO. Null: the default. */
export interface VectorSettings {
  readonly quantization: string | null;
  readonly metric: string | null;
  readonly m: string | null;
  readonly ef: string | null;
}

export type VectorRecord = { readonly key: Buffer } & (
  | { readonly part: 'begin' }
  | {
      readonly part: 'element';
      readonly name: Buffer;
      readonly vector: readonly number[];
      readonly attributes: Buffer | null;
      readonly settings: VectorSettings;
    }
  | { readonly part: 'expire'; readonly expiresAtMs: number }
);

export const QUANTIZATION_OPTIONS: ReadonlyMap<string | null, string> = new Map([
  ['int8', 'Q8'],
  ['f32', 'NOQUANT'],
  ['bin', 'BIN'],
  ['pq', 'PQ'],
]);

export function vectorCommand(record: VectorRecord): Buffer[] {
  return wordsOf(record).map((word) => (typeof word === 'string' ? Buffer.from(word) : word));
}

function wordsOf(record: VectorRecord): (string | Buffer)[] {
  if (record.part === 'begin') return ['DEL', record.key];
  if (record.part === 'expire') return ['PEXPIREAT', record.key, String(record.expiresAtMs)];
  const { key, name, vector, attributes, settings } = record;
  const blob = Buffer.from(new Float32Array(vector).buffer);
  return [
    'VADD',
    key,
    'FP32',
    blob,
    name,
    ...optionsOf(settings),
    ...(attributes === null ? [] : ['SETATTR', attributes]),
  ];
}

export function optionsOf({ quantization, metric, m, ef }: VectorSettings): string[] {
  const options = [[QUANTIZATION_OPTIONS.get(quantization)], ['METRIC', metric], ['M', m], ['EF', ef]];
  return options.flatMap((words) => (words.every((word) => typeof word === 'string') ? words : []));
}
