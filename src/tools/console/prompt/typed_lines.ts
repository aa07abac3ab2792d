/** Reads lines at a terminal: Node's readline, with completion, history and a hint after the cursor. */
import { createInterface } from 'node:readline';
import { utf8 } from '../../../codec/bytes.ts';
import { HISTORY_LINES_MAX, type History, isPrivate } from './history.ts';
import type { Session } from './session.ts';
import { complete, hint } from './suggestions.ts';

export async function* typedLines(session: Session, history: History): AsyncGenerator<Uint8Array> {
  const input = process.stdin;
  const output = process.stdout.isTTY ? process.stdout : process.stderr;
  const editor = createInterface({
    input,
    output,
    completer: complete,
    history: history.load(),
    historySize: HISTORY_LINES_MAX,
  });
  /** Lines that were entered and not yet answered. */
  let pending = 0;
  /** Pending lines that Ctrl-C has cancelled. */
  let cancelled = 0;
  let isClosed = false;
  let isHinted = false;
  let nextHint: NodeJS.Immediate | undefined;

  const showHint = (): void => {
    if (isClosed || pending > 0 || editor.cursor < editor.line.length) return;
    const text = hint(editor.line).slice(0, Math.max(0, output.columns - editor.getCursorPos().cols - 1));
    isHinted = text !== '';
    if (isHinted) output.write(`\x1b[2m${text}\x1b[22m\x1b[${text.length}D`);
  };
  const onKey = (): void => {
    if (isHinted) output.write('\x1b[K');
    isHinted = false;
    clearImmediate(nextHint);
    nextHint = setImmediate(showHint);
  };
  const showPrompt = (): void => {
    if (isClosed) return;
    editor.setPrompt(session.prompt);
    editor.prompt(true);
  };

  if (process.env.TERM !== 'dumb') input.prependListener('keypress', onKey);
  editor.on('history', (lines) => {
    if (lines.length > 0 && isPrivate(lines[0])) lines.shift();
  });
  editor.on('line', () => pending++);
  editor.on('close', () => {
    isClosed = true;
    session.stopListening();
  });
  editor.on('SIGCONT', showPrompt);
  editor.on('SIGINT', () => {
    if (pending > 0) {
      cancelled = pending;
      if (!session.stopListening()) session.disconnect();
    } else if (editor.line === '') editor.close();
    else for (const name of ['e', 'u']) editor.write(null, { ctrl: true, name });
  });

  try {
    showPrompt();
    for await (const line of editor) {
      history.add(line);
      if (cancelled === 0) yield utf8(line);
      if (cancelled > 0) cancelled--;
      if (--pending === 0) showPrompt();
    }
    output.write('\n');
  } finally {
    input.off('keypress', onKey);
    editor.close();
  }
}
