/** The members, and changes of membership and leadership. */
import { formatAddress, parseAddress } from '../../../base/address.ts';
import { EnvelopeError } from '../../../base/errors.ts';
import { numberOf } from '../../../display/replies.ts';
import type { ClusterMonitor } from './cluster_monitor.ts';
import { stateOf } from './health_screen.ts';
import { type Line, paragraph, type Size } from './layout.ts';
import type { Guide, Screen, Ui } from './screen.ts';
import { Selection } from './selection.ts';

const TITLES = ['ID', 'ADDRESS', 'MEMBERSHIP', 'ROLE', 'LAG', 'STATE'];
const CHANGES = [
  { key: 'd', action: 'REMOVE', question: 'Remove', done: 'has left the cluster and can be stopped' },
  { key: 'p', action: 'PROMOTE', question: 'Promote', done: 'is a voter' },
  { key: 't', action: 'TRANSFER', question: 'Transfer leadership to', done: 'was asked to lead' },
];

export class MembersScreen implements Screen {
  readonly title = 'Members';
  readonly help = '↑↓ node  a add  d remove  p promote  t transfer leadership';
  readonly guide: Guide = [
    ['a', 'Add a node. It is a learner until it has caught up'],
    ['d', 'Remove the selected node from the cluster'],
    ['p', 'Promote the selected learner to a voter'],
    ['t', 'Transfer leadership to the selected voter'],
    ['LAG', 'Committed log entries that the node has not applied; on a standby, a time'],
  ];
  readonly #cluster: ClusterMonitor;
  readonly #ui: Ui;
  readonly #selection = new Selection();

  constructor(cluster: ClusterMonitor, ui: Ui) {
    this.#cluster = cluster;
    this.#ui = ui;
  }

  refresh(): Promise<void> {
    return this.#cluster.listMembers();
  }

  async onKey(key: string): Promise<void> {
    const { nodes, ask } = this.#cluster;
    this.#selection.move(key, nodes.length);
    if (key === 'a') return await this.#add();
    const change = CHANGES.find((known) => known.key === key);
    if (change === undefined) return;
    const { id, address } = nodes[this.#selection.index];
    await this.#ui.confirm(`${change.question} node ${id} at ${address}?`, async () => {
      await ask('MEMBER', change.action, id);
      return `Node ${id} ${change.done}`;
    });
  }

  render({ width, height }: Size): Line[] {
    const cluster = this.#cluster;
    const errors = paragraph(cluster.members.error, width, 'bad').slice(0, 2);
    const rows = cluster.nodes.map((node) => [
      node.id || '-',
      node.address,
      node.membership,
      node.field('role'),
      cluster.lagOf(node),
      stateOf(node),
    ]);
    return [...this.#selection.table(TITLES, rows, { width, height: height - errors.length }), ...errors];
  }

  async #add(): Promise<void> {
    const text = await this.#ui.input('HOST:PORT of the new node');
    if (text === null) return;
    const parsed = parseAddress(text);
    if (!parsed.ok) throw new EnvelopeError('USAGE', parsed.why);
    const address = formatAddress(parsed.value);
    await this.#ui.confirm(`Add ${address} to the cluster?`, async () => {
      const id = numberOf(await this.#cluster.ask('MEMBER', 'ADD', address));
      return `Node ${id} is a member; start it with --join if it is not running`;
    });
  }
}
