/** Tracks the space that arrow labels occupy. A label that would overlap another is not drawn. */

/** The least distance in pixels between the centre lines of two labels, for both to be readable. */
const APART = 13;
/** To test for overlap, a label's centre line is sampled at intervals of this many pixels. */
const STEP = 6;

/** @typedef {{ x: number, y: number, angle: number, width: number }} Label Its middle, direction in radians, and length. */

export class LabelRoom {
  /** @type {{ x: number, y: number, reach: number, points: { x: number, y: number }[] }[]} */
  #taken = [];

  /**
   * Reserves the space for a label if it is free. The time is linear in the number of earlier labels.
   * @param {Label} label
   * @returns {boolean} False if the label would overlap an earlier one.
   */
  take({ x, y, angle, width }) {
    const points = [];
    for (let along = -width / 2; along <= width / 2; along += STEP) {
      points.push({ x: x + along * Math.cos(angle), y: y + along * Math.sin(angle) });
    }
    const reach = width / 2 + APART;
    const isCovered = this.#taken.some(
      (other) =>
        Math.hypot(x - other.x, y - other.y) < reach + other.reach &&
        points.some((a) => other.points.some((b) => Math.hypot(a.x - b.x, a.y - b.y) < APART)),
    );
    if (!isCovered) this.#taken.push({ x, y, reach, points });
    return !isCovered;
  }
}
