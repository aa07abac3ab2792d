/**
 * Gives `base.css` the palette's colours, so that the console and the playground look like the simulator's report.
 * It is JavaScript because `src` is compiled without the browser's types.
 */
import { currentPalette, termColour } from './palette.js';

/** Applies the light or dark palette, whichever the visitor's system prefers. */
export function applyTheme() {
  const palette = currentPalette();
  const { paper, lane, gutter, ink, faint, line, accent, bad, good, warn, kinds } = palette;
  const terms = Object.fromEntries(
    [1, 2, 3].map((term) => [`term${term}`, termColour(palette, term, 'full')]),
  );
  const colours = { paper, lane, gutter, ink, faint, line, accent, bad, good, warn, ...kinds, ...terms };
  for (const [name, colour] of Object.entries(colours))
    document.documentElement.style.setProperty(`--${name}`, colour);
  return palette;
}

export function prefersStillness() {
  return matchMedia('(prefers-reduced-motion: reduce)').matches;
}
