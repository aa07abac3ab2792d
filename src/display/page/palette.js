/**
 * Colours for the light and dark themes. Each kind has the same hue in both.
 * The simulator's report embeds this file as it is, so it must stay plain JavaScript.
 */

/**
 * @typedef {object} Palette
 * @property {boolean} isDark
 * @property {string} paper
 * @property {string} lane The background of alternate lanes.
 * @property {string} gutter
 * @property {string} ink
 * @property {string} faint
 * @property {string} line
 * @property {string} accent
 * @property {string} bad
 * @property {string} good
 * @property {string} warn
 * @property {Record<string, string>} kinds The colour of each kind of message.
 * @property {Record<string, string>} operations
 */

/** @type {Palette} */
const LIGHT = {
  isDark: false,
  paper: '#ffffff',
  lane: '#f7f8fa',
  gutter: '#f1f3f6',
  ink: '#1b2430',
  faint: '#5b6776',
  line: '#dde2e8',
  accent: '#0b62d6',
  bad: '#c8102e',
  good: '#14804a',
  warn: '#b45309',
  kinds: {
    vote: '#7c3aed',
    append: '#1d6fe0',
    heartbeat: '#8a97a8',
    forward: '#0f8a83',
    client: '#a06a12',
    control: '#b9c1cb',
    damaged: '#c8102e',
  },
  operations: { write: '#f2b04a', read: '#8fc3ef', refused: '#c9d0d8', unknown: '#e3c7f2' },
};

/** @type {Palette} */
const DARK = {
  isDark: true,
  paper: '#10151c',
  lane: '#151b24',
  gutter: '#19212c',
  ink: '#e6ebf2',
  faint: '#94a1b2',
  line: '#2a3442',
  accent: '#6cb0ff',
  bad: '#ff5c72',
  good: '#42c98a',
  warn: '#f0a04b',
  kinds: {
    vote: '#b794ff',
    append: '#5ea6ff',
    heartbeat: '#6c7a8c',
    forward: '#3cc4b8',
    client: '#d6a24a',
    control: '#4a5666',
    damaged: '#ff5c72',
  },
  operations: { write: '#a8701a', read: '#2b679d', refused: '#444f5d', unknown: '#6d4a85' },
};

/** @returns {Palette} */
export function currentPalette() {
  return matchMedia('(prefers-color-scheme: dark)').matches ? DARK : LIGHT;
}

/**
 * Terms that follow each other are far apart in hue.
 * @param {Palette} palette
 * @param {number} term
 * @param {'full' | 'soft' | 'wash'} strength
 */
export function termColour(palette, term, strength) {
  const hue = Math.round((term * 137.508 + 40) % 360);
  if (palette.isDark) {
    const lightness = { full: 42, soft: 24, wash: 16 }[strength];
    return `hsl(${hue} ${strength === 'full' ? 55 : 35}% ${lightness}%)`;
  }
  const lightness = { full: 42, soft: 91, wash: 96 }[strength];
  return `hsl(${hue} ${strength === 'full' ? 60 : 55}% ${lightness}%)`;
}
