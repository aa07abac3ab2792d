/** Adds the item to the key's list, and returns its position there. */
export function addTo<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): number {
  const list = lists.getOrInsert(key, []);
  return list.push(item) - 1;
}
