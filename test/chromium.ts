/** The system's Chromium, for the tests of pages. */
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, chromium, type Page } from 'playwright-core';

export const CHROMIUM = (process.env.PATH ?? '')
  .split(delimiter)
  .flatMap((folder) => ['chromium', 'chromium-browser'].map((name) => join(folder, name)))
  .find(existsSync);

export function launchChromium(): Promise<Browser> {
  const args = [
    '--disable-gpu',
    '--disable-quic',
    '--disable-background-networking',
    '--disable-component-update',
  ];
  return chromium.launch({ executablePath: CHROMIUM ?? '', args });
}

/** From the next navigation on, `textsOn` can tell what a canvas shows. */
export async function watchCanvases(page: Page): Promise<void> {
  await page.addInitScript(`{
    const { fillText } = CanvasRenderingContext2D.prototype;
    CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
      (this.canvas.texts ??= new Map()).set(text, y);
      fillText.call(this, text, x, y);
    };
  }`);
}

/** Each text that was drawn on the canvas, with its latest y position. */
export async function textsOn(page: Page, selector: string): Promise<Map<string, number>> {
  await page.evaluate('new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))');
  return new Map(await page.evaluate<[string, number][]>(`[...document.querySelector('${selector}').texts]`));
}

/** True if the whole element is inside the window, with none of its text cut off. */
export function isReadable(page: Page, selector: string): Promise<boolean> {
  return page.evaluate(`(() => {
    const part = document.querySelector(${JSON.stringify(selector)});
    const { top, left, bottom, right, height } = part.getBoundingClientRect();
    const isInside = top >= -1 && left >= 0 && bottom <= innerHeight && right <= innerWidth;
    return height > 0 && isInside && part.scrollHeight <= part.clientHeight + 1;
  })()`);
}
