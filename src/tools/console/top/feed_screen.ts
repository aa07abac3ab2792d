/** The changes of one bucket, newest first. When the feed cannot keep up, it skips to the present and marks the gap. */
import { toError } from '../../../base/errors.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import { escapeBytes, escapeName } from '../../../display/escape.ts';
import { formatTime } from '../../../display/figures.ts';
import { bytesOf, itemsOf, numberOf, textOf } from '../../../display/replies.ts';
import type { ClusterMonitor } from './cluster_monitor.ts';
import { type Line, type Size, type Span, span } from './layout.ts';
import { Poll } from './poll.ts';
import type { Guide, Screen, Ui } from './screen.ts';
import { Selection } from './selection.ts';

type Row = readonly (string | Span)[];

interface Feed {
  readonly bucket: string;
  readonly prefix: string;
  /** The revision to continue after, or with shards an opaque position; `$` is the present. */
  since: string;
  rows: Row[];
}

const TITLES = ['SEEN', 'REVISION', 'CHANGE', 'KEY', 'VALUE'];
const GAP: Row = ['', '', span('gap', 'bad'), '', 'skipped to the present'];
const PAGE_CHANGES = 500;
const ROWS_MAX = 2000;
const SHOWN_BYTES = 256;

export class FeedScreen implements Screen {
  readonly title = 'Feed';
  readonly help = '↑↓ move  Space pause  b bucket  / prefix  c clear';
  readonly guide: Guide = [
    ['Space', 'Pause or continue'],
    ['b', 'Follow another bucket'],
    ['/', 'Follow only keys with a prefix'],
    ['c', 'Clear the list'],
    ['gap', 'Changes were skipped here'],
  ];
  readonly #cluster: ClusterMonitor;
  readonly #ui: Ui;
  readonly #selection = new Selection();
  readonly #poll = new Poll(() => this.#read(this.#feed));
  /** Replaced when the filter changes, so that a late reply for the old filter cannot add rows to the new feed. */
  #feed: Feed = { bucket: 'default', prefix: '', since: '$', rows: [] };
  #isPaused = false;

  constructor(cluster: ClusterMonitor, ui: Ui) {
    this.#cluster = cluster;
    this.#ui = ui;
  }

  async refresh(): Promise<void> {
    if (!this.#isPaused) await this.#poll.run();
  }

  async onKey(key: string): Promise<void> {
    this.#selection.move(key, this.#feed.rows.length);
    if (key === ' ') this.#isPaused = !this.#isPaused;
    if (key === 'c') this.#feed.rows = [];
    if (key !== 'b' && key !== '/') return;
    const field = key === 'b' ? 'bucket' : 'prefix';
    const text = await this.#ui.input(`Follow which ${field}?`, this.#feed[field]);
    if (text === null) return;
    this.#feed = { ...this.#feed, [field]: text, since: '$', rows: [] };
    await this.refresh();
  }

  render({ width, height }: Size): Line[] {
    const { bucket, prefix, since, rows } = this.#feed;
    const live = /^\d+$/.test(since) ? `live at revision ${since}` : 'live';
    const state = this.#isPaused ? 'paused' : since === '$' ? 'starting' : live;
    return [
      [
        span(`Bucket ${bucket}${prefix && `, prefix ${prefix}`}: `),
        this.#poll.error === '' ? span(state, 'accent') : span('interrupted', 'bad'),
      ],
      [span(this.#poll.error, 'bad')],
      ...this.#selection.table(TITLES, rows, { width, height: height - 2 }),
    ];
  }

  async #read(feed: Feed): Promise<void> {
    const ask = this.#cluster.inBucket(feed.bucket);
    const filter = feed.prefix === '' ? [] : ['PREFIX', feed.prefix];
    try {
      const [position, list] = itemsOf(
        await ask('FEED', feed.since, ...filter, 'LIMIT', String(PAGE_CHANGES), 'WITHTYPES'),
      );
      const changes = itemsOf(list).slice(-ROWS_MAX);
      feed.since = positionOf(position);
      feed.rows = [...changes.map(rowOf).reverse(), ...feed.rows].slice(0, ROWS_MAX);
      if (changes.length < PAGE_CHANGES) return;
    } catch (error) {
      // After these errors the feed cannot continue from this revision. They have no error code, so match their text.
      if (!/not kept|max answer bytes|has several shards/.test(toError(error).message)) throw error;
    }
    feed.since = positionOf(itemsOf(await ask('FEED', '$', ...filter))[0]);
    feed.rows.unshift(GAP);
  }
}

function positionOf(reply: ClientReply | undefined): string {
  return textOf(reply) || String(numberOf(reply));
}

function rowOf(change: ClientReply): Row {
  const [revision, kind, key, value, typeName] = itemsOf(change);
  const isCollection = textOf(kind) === 'set' && value?.type === 'bulk' && value.value === null;
  const [keyHead, valueHead] = [key, value].map((part) => bytesOf(part).subarray(0, SHOWN_BYTES));
  return [
    formatTime(Date.now()),
    String(numberOf(revision)),
    span(textOf(kind), textOf(kind) === 'set' ? 'good' : 'bad'),
    escapeName(keyHead),
    isCollection ? span(textOf(typeName), 'accent') : escapeBytes(valueHead),
  ];
}
