/** The frame around the screens: tabs, questions, the status line and the help line. Drawing never waits for a node. */

import { toError } from '../../../base/errors.ts';
import { ClientError } from '../../../client/client_error.ts';
import type { ClusterMonitor } from './cluster_monitor.ts';
import type { Display, DisplayEvents } from './display.ts';
import { FeedScreen } from './feed_screen.ts';
import { HealthScreen } from './health_screen.ts';
import { HelpPage } from './help_page.ts';
import { HotScreen } from './hot_screen.ts';
import { InputField } from './input_field.ts';
import { KeysScreen } from './keys_screen.ts';
import { fitCells, type Line, paragraph, type Size, type Span, span } from './layout.ts';
import { MembersScreen } from './members_screen.ts';
import type { Screen, Ui } from './screen.ts';
import { ShardsScreen } from './shards_screen.ts';
import { SlowScreen } from './slow_screen.ts';
import { VectorsScreen } from './vectors_screen.ts';

interface Question {
  readonly text: string;
  readonly field: InputField;
  readonly answer: (text: string | null) => void;
}

const SIZE_MIN: Size = { width: 60, height: 16 };
/** Changes within this time are drawn together. */
const FRAME_MS = 20;
const MESSAGE_ROWS_MAX = 4;
/** In a narrower terminal only the open tab shows its title. */
const TITLES_WIDTH_MIN = 80;
/** The titles need this width to keep their margins. */
const MARGINS_WIDTH_MIN = 92;
const COMMON_KEYS = '  ? help  q quit';

export class App implements Ui, DisplayEvents {
  readonly #cluster: ClusterMonitor;
  readonly #display: Display;
  readonly #allScreens: readonly Screen[];
  #screen: Screen;
  /** While open, the help page covers the screen and receives its keys. */
  #helpPage: HelpPage | null = null;
  #question: Question | null = null;
  #status = span('');
  #frame: NodeJS.Timeout | null = null;

  constructor(cluster: ClusterMonitor, display: Display) {
    this.#cluster = cluster;
    this.#display = display;
    this.#screen = new HealthScreen(cluster);
    this.#allScreens = [
      this.#screen,
      new KeysScreen(cluster, this),
      new FeedScreen(cluster, this),
      new MembersScreen(cluster, this),
      new SlowScreen(cluster, this),
      new VectorsScreen(cluster),
      new HotScreen(cluster),
      new ShardsScreen(cluster),
    ];
  }

  /** The last screen appears with the first split. */
  get #screens(): readonly Screen[] {
    return this.#cluster.hasShards ? this.#allScreens : this.#allScreens.slice(0, -1);
  }

  onTick(): void {
    this.#cluster.poll(() => this.redraw());
    void this.#follow(this.#screen.refresh?.());
  }

  onKey(key: string): void {
    // Exit at once: a connection to a hanging node must not keep the process alive.
    if (key === 'CTRL_C' || (key === 'q' && this.#question === null)) process.exit(0);
    const { length } = this.#screens;
    const at = this.#screens.indexOf(this.#screen);
    this.#status = span('');
    if (this.#question !== null) this.#onAnswerKey(this.#question, key);
    else if (key === 'TAB') this.#open((at + 1) % length);
    else if (key === 'SHIFT_TAB') this.#open((at + length - 1) % length);
    else if (/^\d$/.test(key)) this.#open(Number(key) - 1);
    else if (this.#helpPage !== null) {
      if (!this.#helpPage.scroll(key)) this.#helpPage = null;
    } else if (key === '?') this.#helpPage = new HelpPage(this.#screen, this.#cluster.screenKeys);
    else void this.#follow(this.#screen.onKey(key));
    this.redraw();
  }

  onPaste(text: string): void {
    this.#question?.field.insert(text);
    this.redraw();
  }

  onClick(x: number, y: number): void {
    if (y !== 0 || this.#question !== null) return;
    const tabOfCell = this.#tabs().flatMap(({ text }, at) => Array.from(text, () => at));
    if (x < tabOfCell.length) this.#open(tabOfCell[x]);
  }

  async input(text: string, initial = ''): Promise<string | null> {
    // Cancel a second question while one is open, so that it cannot receive the answer meant for the first.
    if (this.#question !== null) return null;
    this.redraw();
    return await new Promise((answer) => {
      this.#question = { text, field: new InputField(initial), answer };
    });
  }

  async confirm(question: string, change: () => Promise<string>): Promise<void> {
    const isConfirmed = /^y(es)?$/i.test((await this.input(`${question} (y/N)`))?.trim() ?? '');
    this.#status = span(isConfirmed ? 'Waiting for the cluster…' : 'Cancelled');
    if (!isConfirmed) return;
    try {
      this.#status = span(await change(), 'heading');
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'CONNECTION') throw error;
      throw new ClientError(error.code, `Check whether the change took effect: ${error.message}`);
    }
  }

  redraw(): void {
    if (this.#frame !== null) return;
    this.#frame = setTimeout(() => {
      this.#frame = null;
      this.#display.draw(this.#render(this.#display.size));
    }, FRAME_MS);
  }

  #onAnswerKey({ field, answer }: Question, key: string): void {
    if (key === 'ENTER' || key === 'ESCAPE') {
      this.#question = null;
      answer(key === 'ENTER' ? field.text : null);
    } else field.onKey(key);
  }

  #open(index: number): void {
    this.#helpPage = null;
    this.#screen = this.#screens[index] ?? this.#screen;
    void this.#follow(this.#screen.refresh?.());
  }

  /** Redraws now and again when `work` ends. If it fails, the status line shows its error. */
  async #follow(work: void | Promise<void>): Promise<void> {
    this.redraw();
    try {
      await work;
    } catch (error) {
      this.#status = span(toError(error).message, 'bad');
    }
    this.redraw();
  }

  #tabs(): Span[] {
    const { width } = this.#display.size;
    const isWide = width >= TITLES_WIDTH_MIN;
    const margin = width < MARGINS_WIDTH_MIN ? '' : ' ';
    return this.#screens.map((screen, at) => {
      if (screen === this.#screen) return span(` ${at + 1} ${screen.title} `, 'selected');
      return span(isWide ? ` ${at + 1} ${screen.title}${margin}` : ` ${at + 1} `);
    });
  }

  #header(width: number): Line {
    const { nodes, leader, standing } = this.#cluster;
    const up = nodes.filter((node) => node.failure === '').length;
    // MEMBER LIST needs a leader, but each node knows how many members there are.
    const total = nodes[0].membership === '-' ? nodes[0].number('nodes') || 1 : nodes.length;
    const tabs = this.#tabs();
    const room = tabs.reduce((rest, { text }) => rest - text.length, width);
    const noLeader = this.#cluster.hasShards ? 'no leader' : 'no leader seen';
    const led = leader === undefined ? noLeader : `leader ${leader.id}`;
    const whole = `${up}/${total} up, ${standing === 'standby' ? 'read-only' : (standing ?? led)}`;
    const serves = standing === null ? leader !== undefined : standing === 'standby';
    const summary = whole.length < room ? whole : whole.replace(' up,', '');
    return [...tabs, span(summary.padStart(room), up === total && serves ? 'good' : 'bad')];
  }

  #helpLine(width: number): string {
    if (this.#question !== null) return 'Enter accept  Esc cancel  Ctrl-U clear';
    if (this.#helpPage !== null) return '↑↓ scroll  Esc back  q quit';
    return fitCells(this.#screen.help, width - COMMON_KEYS.length).trimEnd() + COMMON_KEYS;
  }

  #render({ width, height }: Size): Line[] {
    if (width < SIZE_MIN.width || height < SIZE_MIN.height) {
      return paragraph(
        `Enlarge the terminal to ${SIZE_MIN.width}x${SIZE_MIN.height}, or press q.`,
        width,
        'plain',
      );
    }
    const question = this.#question;
    const message = question === null ? this.#status : span(question.text, 'heading');
    const footer = [
      ...paragraph(message.text || ' ', width, message.style).slice(0, MESSAGE_ROWS_MAX),
      ...(question === null ? [] : [question.field.render(width)]),
      [span(fitCells(` ${this.#helpLine(width - 1)}`, width), 'selected')],
    ];
    const length = height - 2 - footer.length;
    const body = (this.#helpPage ?? this.#screen).render({ width, height: length });
    return [this.#header(width), [], ...Array.from({ length }, (_none, y) => body[y] ?? []), ...footer];
  }
}
