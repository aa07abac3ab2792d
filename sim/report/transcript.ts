/** Formats a recorded run as text: a header, then one line per event in time order. */
import { buildItems } from './page/items.js';
import { buildLines, formatLine } from './page/lines.js';
import type { RunRecord } from './record.ts';

export function formatTranscript(record: RunRecord): string {
  const { seed, commit, replay, check, message, hash } = record.header;
  const head = [
    `# seed ${seed}: ${check === null ? 'every check held' : `failed: ${check}`}`,
    `# commit ${commit ?? 'unknown'}, hash ${hash}`,
    `# replay: ${replay}`,
    ...(message === null ? [] : message.split('\n').map((line) => `# ${line}`)),
  ];
  const lines = buildLines(buildItems(record), record.lanes).map((line) => formatLine(line, record.lanes));
  return `${[...head, ...lines].join('\n')}\n`;
}

/** Only the lines that a lab's processes have printed, and the starts, ends and faults of hosts. */
export function formatOutput({ marks, lanes }: RunRecord): string {
  return marks
    .filter(({ kind }) => ['output', 'start', 'crash', 'fault'].includes(kind))
    .map(
      ({ atUs, lane, kind, text }) =>
        `${(atUs / 1000).toFixed(1).padStart(9)} ms  ${lanes[lane].name}${kind === 'output' ? ' |' : ':'} ${text}\n`,
    )
    .join('');
}
