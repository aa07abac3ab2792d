/** Lines of styled text, measured in terminal cells. Spans may hold any text: `fitCells` escapes it before it is drawn. */
import stringWidth from 'string-width';
import { escapeCharacter, escapeText } from '../../../display/escape.ts';

export type Style = 'plain' | 'heading' | 'selected' | 'accent' | 'good' | 'bad';
export interface Span {
  readonly text: string;
  readonly style: Style;
}
export type Line = readonly Span[];
export interface Size {
  readonly width: number;
  readonly height: number;
}

/** Terminals disagree about the width of characters that join others, so these are escaped. */
const JOINING = /[\p{M}\p{Emoji_Modifier}\p{Regional_Indicator}\u1160-\u11ff\ud7b0-\ud7ff]/gu;

export function span(text: string, style: Style = 'plain'): Span {
  return { text, style };
}

function drawable(text: string): string {
  return escapeText(text).replace(JOINING, escapeCharacter);
}

export function widthOf(text: string): number {
  return stringWidth(drawable(text));
}

export function wrap(text: string, width: number): string[] {
  const rows = [''];
  let used = 0;
  for (const character of drawable(text)) {
    const cells = stringWidth(character);
    if (used + cells > width) {
      rows.push('');
      used = 0;
    }
    rows[rows.length - 1] += character;
    used += cells;
  }
  return rows;
}

/** Escapes the text, and cuts or pads it to exactly `width` cells. */
export function fitCells(text: string, width: number): string {
  if (width <= 0) return '';
  const head = drawable(text.slice(0, 2 * width + 2));
  const shown = stringWidth(head) > width ? `${wrap(head, width - 1)[0]}…` : head;
  return shown + ' '.repeat(width - stringWidth(shown));
}

export function paragraph(text: string, width: number, style: Style): Line[] {
  return text === '' ? [] : wrap(text, width).map((row) => [span(row, style)]);
}

export function highlight(line: Line, width: number): Line {
  return [span(fitCells(line.map(({ text }) => text).join(''), width), 'selected')];
}

/** Returns the heading and the rows. A column takes at most a third of the width, but the last takes the rest. */
export function table(
  titles: readonly string[],
  rows: readonly (readonly (string | Span)[])[],
  width: number,
): Line[] {
  const lines = [
    titles.map((title) => span(title, 'heading')),
    ...rows.map((row) => row.map((cell) => (typeof cell === 'string' ? span(cell) : cell))),
  ];
  const widths = titles
    .slice(0, -1)
    .map((_title, at) =>
      Math.min(Math.floor(width / 3), Math.max(...lines.map((line) => widthOf(line[at].text)))),
    );
  return lines.map((line) =>
    line.map((cell, at) =>
      at < widths.length ? span(`${fitCells(cell.text, widths[at])}  `, cell.style) : cell,
    ),
  );
}
