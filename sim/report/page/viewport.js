// @ts-check
/** The time range that is in view, with pure functions to zoom it, pan it and map it to pixels. */
import { clamp } from './units.js';

/**
 * @typedef {{ fromUs: number, toUs: number }} Viewport
 */

/** The shortest time that can fill the view. */
export const VIEW_US_MIN = 50;
/** Share of the run that may be seen beyond each of its ends. */
const MARGIN = 0.01;

/**
 * The view that holds a range, with a margin.
 * @param {number} fromUs
 * @param {number} toUs
 * @param {number} endUs Of the run.
 * @returns {Viewport}
 */
export function viewAround(fromUs, toUs, endUs) {
  const air = Math.max(VIEW_US_MIN, 0.08 * (toUs - fromUs));
  return limit(fromUs - air, toUs + air, endUs);
}

/**
 * @param {number} endUs
 * @returns {Viewport}
 */
export function wholeRun(endUs) {
  return limit(0, endUs, endUs);
}

/**
 * Zooms around the time `atUs`, which keeps its position on the screen.
 * @param {Viewport} view
 * @param {number} factor A factor below 1 zooms in.
 * @param {number} atUs
 * @param {number} endUs
 * @returns {Viewport}
 */
export function zoom(view, factor, atUs, endUs) {
  const span = view.toUs - view.fromUs;
  const most = endUs * (1 + 2 * MARGIN);
  const wanted = clamp(span * factor, VIEW_US_MIN, Math.max(VIEW_US_MIN, most));
  const share = (atUs - view.fromUs) / span;
  const fromUs = atUs - share * wanted;
  return limit(fromUs, fromUs + wanted, endUs);
}

/**
 * @param {Viewport} view
 * @param {number} us Forward in time.
 * @param {number} endUs
 * @returns {Viewport}
 */
export function pan(view, us, endUs) {
  return limit(view.fromUs + us, view.toUs + us, endUs);
}

/**
 * @param {Viewport} view
 * @param {number} atUs
 * @param {number} endUs
 * @returns {Viewport} A view centred on `atUs`, or the same view if that time is already well inside it.
 */
export function reveal(view, atUs, endUs) {
  const span = view.toUs - view.fromUs;
  if (atUs > view.fromUs + 0.05 * span && atUs < view.toUs - 0.05 * span) return view;
  return limit(atUs - span / 2, atUs + span / 2, endUs);
}

/**
 * @param {Viewport} view
 * @param {number} us
 * @param {number} width Pixels.
 */
export function xOf(view, us, width) {
  return ((us - view.fromUs) / (view.toUs - view.fromUs)) * width;
}

/**
 * @param {Viewport} view
 * @param {number} x
 * @param {number} width
 */
export function timeOf(view, x, width) {
  return view.fromUs + (x / width) * (view.toUs - view.fromUs);
}

/**
 * A view as a URL fragment: `#5.2-5.4`, in seconds.
 * @param {Viewport} view
 */
export function viewToHash(view) {
  return `#${(Math.max(0, view.fromUs) / 1e6).toFixed(6)}-${(view.toUs / 1e6).toFixed(6)}`;
}

/**
 * @param {string} hash
 * @param {number} endUs
 * @returns {Viewport | null} Null if the URL fragment does not describe a view.
 */
export function viewFromHash(hash, endUs) {
  const found = /^#(\d+(?:\.\d+)?)-(\d+(?:\.\d+)?)$/.exec(hash);
  if (found === null) return null;
  const [fromUs, toUs] = [Number(found[1]) * 1e6, Number(found[2]) * 1e6];
  return fromUs < toUs ? limit(fromUs, toUs, endUs) : null;
}

/**
 * Moves a range into the run, keeping its length where that is possible.
 * @param {number} fromUs
 * @param {number} toUs
 * @param {number} endUs
 * @returns {Viewport}
 */
function limit(fromUs, toUs, endUs) {
  const low = -MARGIN * endUs;
  const high = Math.max(low + VIEW_US_MIN, endUs * (1 + MARGIN));
  const span = clamp(toUs - fromUs, VIEW_US_MIN, high - low);
  const from = clamp(fromUs, low, high - span);
  return { fromUs: from, toUs: from + span };
}
