/** All that `write_store.mjs` writes, as an open store of any release reads it. `kinds` names those that the release has. */
export async function contentsOf(db, kinds) {
  const bucket = db.bucket('kinds');
  const reads = {
    hash: async () => [...(await bucket.hash('hash').getAll())],
    list: () => bucket.list('list').range(0, -1),
    stream: () => bucket.stream('stream').range('-', '+', 1000),
  };
  const contents = { plain: [...db.bucket('plain').entries()] };
  for (const kind of kinds) contents[kind] = await reads[kind]();
  return JSON.parse(JSON.stringify(contents, (_name, value) => (value instanceof Map ? [...value] : value)));
}
