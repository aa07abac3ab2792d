/** Classifies a node's files by name. Faults target a kind of file, and damage is recorded by kind. */

/** A `spare` file becomes a log segment. A `temporary` file replaces another file once it is complete. */
export type FileKind = 'log' | 'spare' | 'table' | 'manifest' | 'current' | 'vote' | 'temporary' | 'other';

const PATTERNS: readonly (readonly [RegExp, FileKind])[] = [
  [/(^|\/)\d{6,}\.log$/, 'log'],
  [/(^|\/)spare\.tmp$/, 'spare'],
  [/(^|\/)table-\d+$/, 'table'],
  [/(^|\/)manifest-\d+$/, 'manifest'],
  [/(^|\/)CURRENT$/, 'current'],
  [/(^|\/)vote-[ab]$/, 'vote'],
  [/\.(new|tmp)$/, 'temporary'],
];

export function fileKindOf(path: string): FileKind {
  for (const [pattern, kind] of PATTERNS) if (pattern.test(path)) return kind;
  return 'other';
}
