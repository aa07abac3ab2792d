/** Prints what an undo has found: counts with some examples, or as JSON every conflict and refusal and then the counts. */

import { counted } from '../base/counted.ts';
import type { Candidate } from '../changes/undo/candidates.ts';
import { type Finding, OUTCOMES, type Outcome } from '../changes/undo/restorer.ts';
import type { AmbiguousUndo, UndoOptions, UndoReport } from '../changes/undo/undo.ts';
import { escapeName } from '../display/escape.ts';
import { jsonField } from './history_words.ts';
import { localTime } from './moment_time.ts';

const EXAMPLES_MAX = 5;
const CONFLICTS_SHOWN = 50;
/** The list of candidates shows at most this many single commands, and every drop and burst. */
const COMMANDS_SHOWN = 20;
const NAME_BYTES_SHOWN = 200;
const BUFFERED_LINES_MAX = 1000;
const SINCE = {
  written: 'written since',
  deleted: 'deleted again since',
};

export interface UndoPrinterOptions extends Pick<UndoOptions, 'isDryRun' | 'conflicts' | 'losses'> {
  readonly format: 'text' | 'json';
}

export class UndoPrinter {
  hasRefusals = false;
  readonly #options: UndoPrinterOptions;
  /** By `of` and outcome. */
  readonly #examples = new Map<string, string[]>();
  #lines: string[] = [];

  constructor(options: UndoPrinterOptions) {
    this.#options = options;
  }

  add(finding: Finding): void {
    const { of, outcome, refusal } = finding;
    const { format, isDryRun } = this.#options;
    const isTrouble = outcome === 'conflict' || outcome === 'refused';
    this.hasRefusals ||= refusal !== undefined;
    if (format === 'json') {
      if (isTrouble && this.#lines.push(jsonOf(finding)) >= BUFFERED_LINES_MAX) this.flush();
    } else if (isTrouble || (isDryRun && ['restored', 'removed', 'overwritten'].includes(outcome))) {
      const examples = this.#examples.get(of + outcome) ?? [];
      if (examples.length < (isTrouble ? CONFLICTS_SHOWN : EXAMPLES_MAX)) examples.push(lineOf(finding));
      this.#examples.set(of + outcome, examples);
    }
  }

  addCandidates({ candidates, further }: AmbiguousUndo): void {
    if (this.#options.format === 'json') {
      for (const { prefix, wallMs, ...rest } of candidates)
        this.#lines.push(
          JSON.stringify({
            type: 'candidate',
            ...rest,
            time: localTime(wallMs),
            ...jsonField('prefix', prefix),
          }),
        );
      return;
    }
    let commands = 0;
    const shown = candidates.filter(({ kind }) => kind !== 'command' || commands++ < COMMANDS_SHOWN);
    this.#lines.push(...shown.map(lineOfCandidate));
    const hidden = candidates.length - shown.length + further;
    if (hidden > 0)
      this.#lines.push(`and ${counted(hidden, 'later command')}: --prefix or a later --at shows others`);
  }

  end(report: UndoReport): void {
    const { otherCandidates, keys, indexes, shortLived, later, earlierUndoMs, knownUntilMs } = report;
    const [earlierUndo, knownUntil] = [earlierUndoMs, knownUntilMs].map((ms) => ms && localTime(ms));
    const { isDryRun, format } = this.#options;
    if (format === 'text') this.#lines.push(...this.#summary(report));
    else
      this.#lines.push(
        JSON.stringify({
          type: 'summary',
          isDryRun,
          keys,
          indexes,
          shortLived,
          later,
          otherCandidates,
          earlierUndo,
          knownUntil,
        }),
      );
    this.flush();
  }

  flush(): void {
    if (this.#lines.length > 0) process.stdout.write(`${this.#lines.join('\n')}\n`);
    this.#lines = [];
  }

  *#summary(report: UndoReport): Generator<string> {
    const { otherCandidates, keys, indexes, shortLived, later, earlierUndoMs, knownUntilMs } = report;
    const { isDryRun, conflicts, losses } = this.#options;
    for (const outcome of OUTCOMES) {
      yield* this.#section('key', outcome, keys[outcome]);
      yield* this.#section('index', outcome, indexes[outcome]);
    }
    if (OUTCOMES.every((outcome) => keys[outcome] + indexes[outcome] === 0))
      yield `nothing was lost since that time${losses === 'deletions' ? '; --changed also finds keys that were overwritten' : ''}`;
    if (keys.conflict > 0 && conflicts === 'keep')
      yield '--conflicts-to PREFIX restores the lost values beside those keys, and --overwrite in their place';
    if (otherCandidates > 0) yield `left out: ${counted(otherCandidates, 'other deletion')} since that time`;
    if (shortLived > 0)
      yield `left out: ${counted(shortLived, 'deletion')} of keys that were made after that time; with --until, those up to then count too`;
    if (later > 0) yield `left out: ${counted(later, 'later deletion')} of keys that existed at that time`;
    if (earlierUndoMs !== null)
      yield `an undo began at ${localTime(earlierUndoMs)}, so later deletions stay: for those, give a later --at, or --until`;
    if (knownUntilMs !== null) yield `deletions after ${localTime(knownUntilMs)} are not known`;
    if (isDryRun) yield 'this was a dry run: nothing was written';
  }

  *#section(of: Finding['of'], outcome: Outcome, count: number): Generator<string> {
    if (count === 0) return;
    const some = of === 'key' ? counted(count, 'key') : counted(count, 'index', 'indexes');
    const { isDryRun } = this.#options;
    yield {
      restored: `${isDryRun ? 'would restore' : 'restored'} ${some}`,
      removed: `${isDryRun ? 'would remove' : 'removed'} ${some}`,
      overwritten: `${isDryRun ? 'would overwrite' : 'overwrote'} ${some}`,
      unchanged: `there already: ${some}`,
      earlier: `restored by an earlier undo: ${some}`,
      expired: `expired meanwhile: ${some}`,
      conflict: `in conflict, and left as they are: ${some}`,
      refused: `NOT RESTORED: ${some}`,
    }[outcome];
    const examples = this.#examples.get(of + outcome) ?? [];
    yield* examples;
    if (examples.length === CONFLICTS_SHOWN && count > CONFLICTS_SHOWN)
      yield `  and ${count - CONFLICTS_SHOWN} more: --json lists all, also with --dry-run`;
  }
}

function lineOfCandidate({ id, kind, keys, indexes, bucket, prefix, wallMs }: Candidate): string {
  const verb = { drop: 'emptied', burst: 'deleted', command: 'deleted', index: 'dropped', gap: 'unknown' }[
    kind
  ];
  const names =
    keys === 1 ? ` ${shown(prefix)}` : prefix.length > 0 ? ` that begin with ${shown(prefix)}` : '';
  const lost = [
    ...(keys > 0 ? [counted(keys, 'key') + names] : []),
    ...(indexes > 0 ? [counted(indexes, 'index', 'indexes')] : []),
  ];
  const place = bucket === null ? 'several buckets' : `bucket ${bucket}`;
  return `${localTime(wallMs)}  ${verb} ${lost.join(' and ')} in ${place}: add --only ${id}`;
}

function lineOf({ bucket, name, since, copy, refusal }: Finding): string {
  const notes = [
    ...(since === undefined ? [] : [SINCE[since]]),
    ...(copy === undefined ? [] : [`its lost value is in ${shown(copy)}`]),
    ...(refusal === undefined ? [] : [since === undefined ? refusal : `NOT COPIED: ${refusal}`]),
  ];
  return `  ${bucket} ${shown(name)}${notes.length === 0 ? '' : `: ${notes.join('; ')}`}`;
}

function shown(name: Uint8Array): string {
  return escapeName(name.subarray(0, NAME_BYTES_SHOWN)) + (name.length > NAME_BYTES_SHOWN ? '...' : '');
}

function jsonOf({ of, bucket, name, outcome, since, copy, refusal }: Finding): string {
  return JSON.stringify({
    type: outcome,
    bucket,
    ...jsonField(of, name),
    since,
    ...(copy && jsonField('copy', copy)),
    refusal,
  });
}
