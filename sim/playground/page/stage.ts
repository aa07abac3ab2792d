/** The picture of the cluster now: a box for each node, the links with their scissors, the clients and the messages. */

import type { Palette } from '../../../src/display/page/palette.js';
import { byId, element, fitCanvas } from '../../report/page/dom.js';
import type { Action } from '../actions.ts';
import type { Cluster } from '../cluster.ts';
import { FOUNDERS, NODES_MAX } from '../limits.ts';
import { electionInMs } from '../node_view.ts';
import type { Recent, Session } from '../session.ts';
import { cardContent, describeNode, logEnds, showTimer } from './card.ts';
import { fill, typedById } from './elements.ts';
import { drawFlights } from './flights.ts';
import { type Box, clientBox, nodeBox, type Point, scissorsBox } from './places.ts';

export interface StageEvents {
  readonly onPick: (node: number) => void;
  readonly onAction: (action: Action) => void;
}

interface Scissors {
  readonly node: number;
  readonly peer: number;
  readonly button: HTMLElement;
}

export class Stage {
  readonly #root = byId('stage');
  readonly #links = typedById('links', HTMLCanvasElement);
  readonly #flights = typedById('flights', HTMLCanvasElement);
  readonly #cards: HTMLElement[] = [];
  readonly #scissors: Scissors[] = [];

  constructor({ onPick, onAction }: StageEvents) {
    for (let node = 1; node <= NODES_MAX; node++) {
      const card = element('button', { type: 'button', id: `node-${node}`, hidden: '' });
      // The card's content may be replaced between press and release, and the browser then reports no click.
      for (const event of ['pointerdown', 'click']) card.addEventListener(event, () => onPick(node));
      this.#cards.push(card);
      for (let peer = node + 1; peer <= NODES_MAX; peer++) {
        const label = `cut the link between nodes ${node} and ${peer}`;
        const button = element('button', { type: 'button', 'aria-label': label, hidden: '' }, ['✂\ufe0e']);
        button.addEventListener('click', () =>
          onAction({ kind: button.ariaPressed === 'true' ? 'mend' : 'cut', node, peer }),
        );
        this.#scissors.push({ node, peer, button });
      }
    }
    byId('cards').append(...this.#cards);
    byId('scissors').append(...this.#scissors.map(({ button }) => button));
  }

  draw({ cluster, nowUs }: Session, { lanes, messages }: Recent, picked: number, palette: Palette): void {
    const nodes = cluster.nodes();
    this.#fillCards(cluster, picked, palette);
    const stage = { width: this.#root.clientWidth, height: this.#root.clientHeight };
    const cards = nodes.map((id) => this.#cards[id - 1]);
    for (const [at, id] of nodes.entries()) showTimer(cards[at], electionInMs(cluster.world, id));
    const sizes = cards.map(({ offsetWidth, offsetHeight }) => ({
      width: offsetWidth,
      height: offsetHeight,
    }));
    const boxes = new Map(nodes.map((id, at) => [id, nodeBox(id, nodes.length, sizes[at], stage)]));
    const clients = lanes.filter(({ kind }) => kind === 'client');
    fill(byId('clients'), clients, () => clients.map(({ name }) => element('span', {}, [name])));
    for (const client of clients)
      boxes.set(lanes.indexOf(client), clientBox(client.number, nodes.length, stage));
    const placed = [...cards, ...byId('clients').querySelectorAll('span')];
    for (const [at, box] of [...boxes.values()].entries()) place(placed[at], box);
    byId('hint').hidden = nodes.length > FOUNDERS;
    this.#drawLinks(cluster, boxes, palette);
    const { context } = fitCanvas(this.#flights);
    context.clearRect(0, 0, stage.width, stage.height);
    drawFlights(context, { nowUs, messages, boxes, isCut: (from, to) => cluster.isCut(from, to) }, palette);
  }

  #fillCards(cluster: Cluster, picked: number, palette: Palette): void {
    const views = cluster.nodes().map((id) => cluster.view(id));
    const ends = logEnds(views);
    for (const [at, card] of this.#cards.entries()) {
      const view = views.at(at);
      card.hidden = view === undefined;
      if (view === undefined) continue;
      card.ariaPressed = String(view.id === picked);
      if (!fill(card, [view, ends, palette.isDark], () => cardContent(view, ends, palette))) continue;
      card.className = `card ${view.state}`;
      card.ariaLabel = describeNode(view);
    }
  }

  #drawLinks(cluster: Cluster, boxes: ReadonlyMap<number, Box>, palette: Palette): void {
    const { context, width, height } = fitCanvas(this.#links);
    context.clearRect(0, 0, width, height);
    const taken = [...boxes.values()];
    for (const { node, peer, button } of this.#scissors) {
      const [from, to] = [boxes.get(node), boxes.get(peer)];
      button.hidden = from === undefined || to === undefined;
      if (from === undefined || to === undefined) continue;
      const isCut = cluster.isCut(node, peer);
      button.ariaPressed = String(isCut);
      button.title = `${isCut ? 'Mend' : 'Cut'} the link between nodes ${node} and ${peer}`;
      const box = scissorsBox(from, to, taken);
      taken.push(box);
      place(button, box);
      context.strokeStyle = isCut ? palette.bad : palette.kinds.control;
      context.lineWidth = 1.5;
      context.setLineDash(isCut ? [3, 6] : []);
      context.beginPath();
      context.moveTo(from.x, from.y);
      context.lineTo(to.x, to.y);
      context.stroke();
    }
  }
}

/** The style sheet centres the element on this point. */
function place(target: HTMLElement, { x, y }: Point): void {
  target.style.left = `${Math.round(x)}px`;
  target.style.top = `${Math.round(y)}px`;
}
