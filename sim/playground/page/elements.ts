/** Updates elements only when they change, since the page is redrawn many times a second. Text is never parsed as markup. */
import { byId } from '../../report/page/dom.js';

const shown = new WeakMap<Element, string>();

export function setText(target: Element, text: string): void {
  if (target.textContent !== text) target.textContent = text;
}

/** Replaces the children if `state` differs from the last time. Returns true if it did. */
export function fill(target: Element, state: unknown, make: () => readonly (Node | string)[]): boolean {
  const key = JSON.stringify(state);
  if (shown.get(target) === key) return false;
  shown.set(target, key);
  target.replaceChildren(...make());
  return true;
}

export function typedById<T extends HTMLElement>(id: string, type: new () => T): T {
  const found = byId(id);
  if (!(found instanceof type)) throw new Error(`#${id} is not a ${type.name}`);
  return found;
}
