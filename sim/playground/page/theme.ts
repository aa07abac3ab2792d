/** Gives the style sheet the report's colours, so that both pages look alike. */
import { currentPalette, type Palette, termColour } from '../../report/page/palette.js';

/** Applies the light or dark palette, whichever the visitor's system prefers. */
export function applyTheme(): Palette {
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

export function prefersStillness(): boolean {
  return matchMedia('(prefers-reduced-motion: reduce)').matches;
}
