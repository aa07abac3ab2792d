/** The help that `?` opens: a screen's keys and columns, and the keys that work everywhere. */
import { fill } from '../../../display/fill.ts';
import { fitCells, type Line, type Size, span } from './layout.ts';
import type { Guide, Screen } from './screen.ts';
import { stepOf } from './selection.ts';

const EVERYWHERE: Guide = [
  ['↑↓ j k', 'Move; so do Page Up, Page Down, Home, End and the wheel'],
  ['y Enter', 'Confirm a change to the cluster or its data'],
  ['Ctrl-L', 'Draw the screen again'],
  ['?', 'Open or close this help'],
  ['q Ctrl-C', 'Quit'],
];
const TERM_CELLS = 12;

export class HelpPage {
  readonly #screen: Screen;
  readonly #everywhere: Guide;
  #top = 0;
  #height = 1;

  constructor(screen: Screen, screenKeys: string) {
    this.#everywhere = [[`${screenKeys} Tab`, 'Choose a screen; so does a click on its name'], ...EVERYWHERE];
    this.#screen = screen;
  }

  /** Returns false for a key that does not scroll. */
  scroll(key: string): boolean {
    const step = stepOf(key, this.#height);
    this.#top += step;
    return step !== 0;
  }

  render({ width, height }: Size): Line[] {
    const { title, guide } = this.#screen;
    const lines = [...section(title, guide, width), [], ...section('Every screen', this.#everywhere, width)];
    this.#height = height;
    this.#top = Math.max(0, Math.min(this.#top, lines.length - height));
    return lines.slice(this.#top);
  }
}

function section(title: string, guide: Guide, width: number): Line[] {
  const rows = guide.flatMap(([term, meaning]) =>
    fill(meaning.split(' '), width - TERM_CELLS).map((text, row) => [
      span(fitCells(row === 0 ? `  ${term}` : '', TERM_CELLS), 'accent'),
      span(text),
    ]),
  );
  return [[span(title, 'heading')], ...rows];
}
