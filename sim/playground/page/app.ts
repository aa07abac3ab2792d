/** The playground's page: connects the controls to a `Player`, draws it on each frame, and keeps the address current. */
import { toError } from '../../../src/base/errors.ts';
import { applyTheme, prefersStillness } from '../../../src/display/page/theme.js';
import { byId, element } from '../../report/page/dom.js';
import { seconds } from '../../report/seconds.ts';
import type { Action } from '../actions.ts';
import { COMMAND_CHARACTERS_MAX, SEED_CHARACTERS_MAX, SESSION_US_MAX } from '../limits.ts';
import { formatLink, type Link, openingOf, parseLink, playCommandLine } from '../link.ts';
import { PLANTED_BUG } from '../planted_bug.ts';
import { Player } from '../player.ts';
import { OPENING_US, STORIES, STORY_NAMES } from '../stories.ts';
import { fill, setText, typedById } from './elements.ts';
import { FAULT_BUTTONS } from './fault_buttons.ts';
import { drawSidebar } from './sidebar.ts';
import { Stage } from './stage.ts';
import { STRIP_US, Strip } from './strip.ts';

/** The most time that a frame spends on the simulation. */
const SLICE_MS = 25;
/** Browsers limit how often a page may change its address. */
const ADDRESS_EVERY_MS = 400;
/** The slider grows in such steps. */
const SLIDER_US = 10_000_000;
const SLIDER_KEY_US = 100_000;
const COPIED_MS = 1500;
/** The package puts its own command in the place of this text when it serves the page. */
const SIM = 'npm run sim --';

export class App {
  #player = new Player(openingOf('election'));
  #palette = applyTheme();
  #picked = 1;
  /** A message that stays until the visitor's next action. */
  #notice: string | null = null;
  #isStale = true;
  #lastFrameMs = 0;
  #addressMs = Number.NEGATIVE_INFINITY;
  /** The fragment that the page has read or written last. Any other was entered by the visitor. */
  #fragment = '';
  #isAddressBroken = false;
  readonly #stage = new Stage({
    onPick: (node) => this.#pick(node),
    onAction: (action) => this.#inject(action),
  });
  readonly #strip = new Strip((us) => this.#seek(us));
  readonly #time = typedById('time', HTMLInputElement);
  readonly #seed = typedById('seed', HTMLInputElement);
  readonly #speed = typedById('speed', HTMLSelectElement);
  readonly #picker = typedById('picked', HTMLSelectElement);
  readonly #command = typedById('command', HTMLInputElement);
  readonly #help = typedById('help', HTMLDialogElement);

  constructor() {
    this.#seed.maxLength = SEED_CHARACTERS_MAX;
    this.#listenToHeader();
    this.#listenToControls();
    addEventListener('keydown', (event) => this.#onKey(event));
    addEventListener('click', ({ detail }) => {
      // After a click with the mouse, the space bar should pause, and not press the button again.
      const focused = document.activeElement;
      if (detail > 0 && focused instanceof HTMLButtonElement && !this.#help.open) focused.blur();
    });
    addEventListener('hashchange', () => this.#readAddress());
    for (const event of ['click', 'pointerdown', 'keydown', 'input', 'submit', 'resize'])
      addEventListener(event, () => this.#invalidate());
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => {
      this.#palette = applyTheme();
      this.#invalidate();
    });
    this.#readAddress();
    requestAnimationFrame((ms) => this.#onFrame(ms));
  }

  #invalidate(): void {
    this.#isStale = true;
  }

  #readAddress(): void {
    this.#fragment = location.hash;
    try {
      this.#open(location.hash === '' ? openingOf('election') : parseLink(location.hash));
    } catch (error) {
      this.#open(openingOf('free'));
      this.#player.isPlaying = false;
      this.#notice = `The link cannot be opened, so this is a new cluster. Cause: ${toError(error).message}`;
      this.#isAddressBroken = true;
    }
  }

  /** A story's opening plays at once. Any other moment was shared to be looked at, so it opens paused. */
  #open(link: Link, player = new Player(link)): void {
    player.speed = Number(this.#speed.value);
    player.isPlaying = link.atUs === OPENING_US && link.actions.length === 0 && !prefersStillness();
    player.onRefused = (why) => {
      this.#notice = `That was not done: ${why}. Go back in time, or start a scenario.`;
    };
    this.#player = player;
    this.#seed.value = link.seed;
    this.#dismissNotice();
    this.#invalidate();
  }

  #dismissNotice(): void {
    this.#notice = null;
    this.#isAddressBroken = false;
  }

  #listenToHeader(): void {
    byId('stories').append(
      ...STORY_NAMES.map((story) => {
        const tab = element('button', { type: 'button', id: `story-${story}` }, [STORIES[story].title]);
        tab.addEventListener('click', () => this.#navigate(openingOf(story, this.#player.link.seed)));
        return tab;
      }),
    );
    byId('seed-form').addEventListener('submit', (event) => {
      event.preventDefault();
      this.#navigate(openingOf(this.#player.link.story, this.#seed.value));
    });
    byId('bug').addEventListener('change', () => {
      // The same moment after the same actions shows what the bug changes.
      const link = { ...this.#player.link, bug: this.#player.link.bug === null ? PLANTED_BUG : null };
      const { isPlaying } = this.#player;
      this.#navigate(link, prefersStillness() ? new Player(link) : Player.resuming(link));
      this.#player.isPlaying = isPlaying;
    });
    byId('show-help').addEventListener('click', () => this.#showHelp());
    this.#copyOnClick('copy-link', (link) => new URL(`#${formatLink(link)}`, location.href).href);
    this.#copyOnClick('copy-command', (link) => playCommandLine(SIM, link));
  }

  /** Starts another session. The browser's Back button returns to this one. */
  #navigate(link: Link, player = new Player(link)): void {
    this.#fragment = `#${formatLink(link)}`;
    history.pushState(null, '', this.#fragment);
    this.#open(link, player);
  }

  #copyOnClick(id: string, textOf: (link: Link) => string): void {
    const button = byId(id);
    const label = button.textContent ?? '';
    button.addEventListener('click', async () => {
      const text = textOf(this.#player.link);
      try {
        await navigator.clipboard.writeText(text);
        setText(button, 'Copied');
        setTimeout(() => setText(button, label), COPIED_MS);
      } catch {
        // A page that came over plain HTTP has no clipboard.
        prompt('Copy this:', text);
      }
    });
  }

  #showHelp(): void {
    this.#player.isPlaying = false;
    setText(byId('replay'), playCommandLine(SIM, this.#player.link));
    this.#help.showModal();
    // On a phone the focus on Close has scrolled it to the end.
    this.#help.scrollTop = 0;
  }

  #listenToControls(): void {
    for (const { id, offer } of FAULT_BUTTONS) {
      byId(id).addEventListener('click', () => {
        const { action } = offer(this.#player.session.cluster, this.#picked);
        if (action !== null) this.#inject(action);
      });
    }
    byId('play').addEventListener('click', () => {
      this.#dismissNotice();
      this.#player.isPlaying = !this.#player.isPlaying;
    });
    byId('back').addEventListener('click', () => this.#player.stepBack());
    byId('step').addEventListener('click', () => this.#player.stepForward());
    this.#time.addEventListener('input', () => this.#seek(1e6 * Number(this.#time.value)));
    this.#time.addEventListener('keydown', (event) => {
      const way = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (way === undefined) return;
      event.preventDefault();
      this.#seek(this.#player.targetUs + way * SLIDER_KEY_US);
    });
    this.#speed.addEventListener('change', () => {
      this.#player.speed = Number(this.#speed.value);
    });
    this.#picker.addEventListener('input', () => this.#pick(Number(this.#picker.value)));
    byId('prompt').addEventListener('submit', (event) => {
      event.preventDefault();
      this.#send(this.#command.value.trim());
    });
  }

  #send(text: string): void {
    if (text.length > COMMAND_CHARACTERS_MAX) {
      this.#notice = `A command has at most ${COMMAND_CHARACTERS_MAX} characters here.`;
    } else if (text !== '') {
      this.#act({ kind: 'type', node: this.#picked, text });
      if (this.#notice !== null) return;
      this.#command.value = '';
      // The reply needs time to come.
      this.#player.isPlaying = true;
    }
  }

  #onKey(event: KeyboardEvent): void {
    const { target, ctrlKey, metaKey, altKey } = event;
    if (ctrlKey || metaKey || altKey || this.#help.open) return;
    if (target instanceof HTMLInputElement && target.type === 'text') {
      if (event.key === 'Escape') target.blur();
      return;
    }
    const key = event.key.toLowerCase();
    // The space bar belongs to the control that has the focus.
    const clicks: Record<string, string> = { p: 'play', ',': 'back', '.': 'step', '?': 'show-help' };
    if (target === document.body) clicks[' '] = 'play';
    const id = clicks[key] ?? FAULT_BUTTONS.find((button) => button.key === key)?.id;
    // Only stepping repeats while a key is held.
    if (id !== undefined && event.repeat && key !== ',' && key !== '.') event.preventDefault();
    else if (id !== undefined) byId(id).click();
    else if (key === '/') this.#command.focus();
    else if (/^\d$/.test(key)) this.#pick(Number(key));
    else return;
    event.preventDefault();
  }

  #pick(node: number): void {
    if (this.#player.session.cluster.nodes().includes(node)) this.#picked = node;
  }

  /** During a seek the buttons still show the state of another time, so they do nothing. */
  #inject(fault: Action): void {
    if (!this.#player.isSeeking) this.#act(fault);
  }

  #act(action: Action): void {
    this.#dismissNotice();
    this.#player.act(action);
  }

  #seek(us: number): void {
    this.#dismissNotice();
    this.#player.isPlaying = false;
    this.#player.seek(Math.round(us / 1000) * 1000);
  }

  #onFrame(nowMs: number): void {
    requestAnimationFrame((ms) => this.#onFrame(ms));
    const player = this.#player;
    const isMoving = player.isPlaying || player.isSeeking;
    const endMs = performance.now() + SLICE_MS;
    player.tick(nowMs - this.#lastFrameMs, () => performance.now() > endMs);
    this.#lastFrameMs = nowMs;
    if (isMoving || this.#isStale) this.#draw();
    this.#isStale = false;
    this.#writeAddress(nowMs);
  }

  #writeAddress(nowMs: number): void {
    if (nowMs < this.#addressMs + ADDRESS_EVERY_MS || this.#isAddressBroken) return;
    const fragment = `#${formatLink(this.#player.link)}`;
    if (fragment === this.#fragment || location.hash !== this.#fragment) return;
    this.#fragment = fragment;
    this.#addressMs = nowMs;
    history.replaceState(null, '', fragment);
  }

  #draw(): void {
    const { session, isSeeking } = this.#player;
    document.body.ariaBusy = String(isSeeking);
    this.#drawTime();
    if (isSeeking) return;
    if (!session.cluster.nodes().includes(this.#picked)) this.#picked = 1;
    this.#drawControls();
    drawSidebar(session);
    const recent = session.recent(session.nowUs - STRIP_US);
    this.#stage.draw(session, recent, this.#picked, this.#palette);
    this.#strip.draw(session, recent, this.#palette);
    const { ending } = session;
    const notice =
      this.#notice ?? (ending === null ? null : `Time has stopped: ${ending}. You can still go back.`);
    byId('notice').hidden = notice === null;
    setText(byId('notice'), notice ?? '');
  }

  #drawTime(): void {
    const { isPlaying, targetUs, reachedUs } = this.#player;
    setText(byId('play'), isPlaying ? '❚❚ Pause' : '▶\ufe0e Play');
    const endUs = (Math.floor(Math.max(reachedUs, targetUs) / SLIDER_US + 0.1) + 1) * SLIDER_US;
    // A slider that grew while it is dragged would run away from the pointer.
    if (!this.#time.matches(':active')) this.#time.max = String(Math.min(endUs, SESSION_US_MAX) / 1e6);
    this.#time.value = String(targetUs / 1e6);
    this.#time.ariaValueText = seconds(targetUs);
    setText(byId('clock'), seconds(targetUs));
  }

  #drawControls(): void {
    const { cluster, link } = this.#player.session;
    for (const story of STORY_NAMES) byId(`story-${story}`).ariaCurrent = String(story === link.story);
    const nodes = cluster.nodes();
    fill(this.#picker, nodes, () =>
      nodes.map((id) => element('option', { value: String(id) }, [`node ${id}`])),
    );
    if (this.#picker.value !== String(this.#picked)) this.#picker.value = String(this.#picked);
    setText(byId('prompt-label'), `node ${this.#picked}>`);
    for (const { id, key, offer } of FAULT_BUTTONS) {
      const { label, hint, action } = offer(cluster, this.#picked);
      const button = byId(id);
      setText(button, label);
      button.title = `${hint} (${key.toUpperCase()})`;
      // Unlike `disabled`, this lets the button keep the keyboard's focus.
      button.ariaDisabled = String(action === null);
    }
  }
}
