/**
 * Numbers the states of a partition, so that equal states have equal numbers. A state is a tree whose leaves hold the keys'
 * values, and equal subtrees are stored once. So a write costs little even if transactions join thousands of keys.
 */

/** The keys' values, in the order of the machine's keys. A key's position is its slot. */
export type KeyValues = readonly (string | null)[];

interface Leaf {
  readonly firstSlot: number;
  readonly values: KeyValues;
}

interface Branch {
  readonly children: readonly number[];
  /** The slots that each child covers. */
  readonly span: number;
}

const WIDTH = 16;
/** The memory overhead of one node, in cells. */
const NODE_CELLS = 16;

export class StateTable {
  /** The size of all states, in cells of about 20 bytes. */
  cells = 0;
  readonly #nodes: (Leaf | Branch)[] = [];
  readonly #numbers = new Map<string | null, number>();
  /** Numbers the values, which keeps the names of leaves short. */
  readonly #valueNumbers = new Map<string | null, number>();
  readonly #slots: number;

  constructor(slots: number) {
    this.#slots = slots;
  }

  of(values: KeyValues): number {
    const runs = <T>(all: readonly T[]): T[][] =>
      Array.from({ length: Math.ceil(all.length / WIDTH) || 1 }, (_none, at) =>
        all.slice(at * WIDTH, (at + 1) * WIDTH),
      );
    let level = runs(values).map((run, at) => this.#leaf(at * WIDTH, run));
    for (let span = WIDTH; level.length > 1; span *= WIDTH)
      level = runs(level).map((run) => this.#branch(span, run));
    return level[0];
  }

  valuesOf(state: number): KeyValues {
    const node = this.#nodes[state];
    return 'values' in node ? node.values : node.children.flatMap((child) => this.valuesOf(child));
  }

  get(state: number, slot: number): string | null {
    const node = this.#nodes[state];
    return 'values' in node ? node.values[slot % WIDTH] : this.get(node.children[childOf(node, slot)], slot);
  }

  /** The state that differs from this one only in the slot's value. */
  with(state: number, slot: number, value: string | null): number {
    const node = this.#nodes[state];
    if ('values' in node) return this.#leaf(node.firstSlot, node.values.with(slot % WIDTH, value));
    const at = childOf(node, slot);
    return this.#branch(node.span, node.children.with(at, this.with(node.children[at], slot, value)));
  }

  /** Whether `test` holds for any slot in which the two states differ. It gets the value in `from`. */
  someChange(from: number, to: number, test: (slot: number, value: string | null) => boolean): boolean {
    if (from === to) return false;
    const [one, other] = [this.#nodes[from], this.#nodes[to]];
    if ('values' in one) {
      const { values } = other as Leaf;
      return one.values.some((value, at) => value !== values[at] && test(one.firstSlot + at, value));
    }
    return one.children.some((child, at) => this.someChange(child, (other as Branch).children[at], test));
  }

  #leaf(firstSlot: number, values: KeyValues): number {
    const name =
      this.#slots === 1 ? values[0] : `${firstSlot}:${values.map((value) => this.#numberOf(value))}`;
    return this.#numbers.get(name) ?? this.#add(name, { firstSlot, values }, values.length);
  }

  #branch(span: number, children: readonly number[]): number {
    const name = children.join();
    return this.#numbers.get(name) ?? this.#add(name, { span, children }, children.length);
  }

  #add(name: string | null, node: Leaf | Branch, length: number): number {
    this.cells += length + NODE_CELLS;
    this.#numbers.set(name, this.#nodes.length);
    return this.#nodes.push(node) - 1;
  }

  #numberOf(value: string | null): number {
    let number = this.#valueNumbers.get(value);
    if (number === undefined) {
      number = this.#valueNumbers.size;
      this.#valueNumbers.set(value, number);
    }
    return number;
  }
}

function childOf({ span }: Branch, slot: number): number {
  return Math.floor(slot / span) % WIDTH;
}
