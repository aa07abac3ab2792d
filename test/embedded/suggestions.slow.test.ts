/** The typed calls for suggestions, synonyms and highlights. Their answers are tested with the commands. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { OLDEST_PEER_REVISION } from '../../src/base/peer_revision.ts';
import { type Database, open } from '../../src/index.ts';
import { Store } from '../../src/lsm/store.ts';
import { scratchFolder } from '../scratch_folder.ts';

let root = '';
let db: Database;
const titles = () => db.suggestions(db.bucket<number>('typing', { values: 'json' }), 'titles');

beforeEach(async () => {
  root = scratchFolder();
  db = await open(join(root, 'a'), { background: 'steps' });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await db.close();
});

it('completes a prefix, with scores and decoded payloads', async () => {
  await titles().add('Alien', 3, { payload: 1979 });
  await titles().add('Aliens');
  expect(await titles().add('Aliens', 9, { increment: true })).toBe(2);
  expect(await titles().complete('ali')).toEqual([
    { text: 'Aliens', score: 5, payload: undefined },
    { text: 'Alien', score: expect.closeTo(Math.sqrt(3)), payload: 1979 },
  ]);
  expect(await titles().complete('alo', { fuzzy: true, limit: 1 })).toMatchObject([{ text: 'Aliens' }]);
  expect([await titles().delete('Alien'), await titles().delete('Alien'), await titles().size()]).toEqual([
    true,
    false,
    1,
  ]);
  await expect(titles().add('x', Number.NaN)).rejects.toMatchObject({ code: 'INVALID' });
  await expect(titles().complete('x', { count: 1 } as never)).rejects.toMatchObject({ code: 'INVALID' });
});

it('marks the store with its first write, also if a crash has come between the two', async () => {
  const saveMark = vi.spyOn(Store.prototype, 'saveMark').mockImplementation(() => {});
  await titles().add('Alien');
  expect(saveMark.mock.calls.map(([mark]) => mark)).toEqual([OLDEST_PEER_REVISION]);
  cpSync(join(root, 'a'), join(root, 'crashed'), { recursive: true });
  await db.close();
  saveMark.mockClear();
  db = await open(join(root, 'crashed'), { background: 'steps' });
  expect(saveMark.mock.calls.map(([mark]) => mark)).toEqual([OLDEST_PEER_REVISION]);
});

it('finds, marks and summarizes by synonyms', async () => {
  const notes = db.bucket('notes', { values: 'utf8' });
  const index = db.searchIndex(notes, 'words', { on: 'hash' });
  await index.create({ fields: { body: 'text' } });
  await notes.hash('a').set('body', 'She drove a red car home');
  await index.addSynonyms('cars', ['Auto', 'car']);
  expect(Object.fromEntries(await index.synonyms())).toEqual({ auto: ['cars'], car: ['cars'] });
  const marked = await index.search('auto', { highlight: { open: '[', close: ']' } });
  expect(marked.hits[0].document.get('body')).toBe('She drove a red [car] home');
  const cut = await index.search('auto', {
    fields: ['body'],
    summarize: { fields: ['body'], words: 0, separator: '…' },
  });
  expect(cut.hits[0].fields).toEqual({ body: 'car…' });
});
