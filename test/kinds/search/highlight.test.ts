/** HIGHLIGHT and SUMMARIZE of FT.SEARCH. */
import { beforeEach, describe, expect, it } from 'vitest';
import { objectOf, searcher } from './searcher.ts';

const { client, search } = searcher();
const TEXT = 'The Runner runs,  and keeps RUNNING\nto the Straße: a\\.b car';
const filler = (words: number): string => Array.from({ length: words }, (_none, at) => `w${at}`).join(' ');

/** The fields of the first hit. */
function fields(query: string, options: string) {
  const reply = search(query, `${options} DIALECT 2`);
  return typeof reply === 'string' ? reply : objectOf(reply[2]);
}

function marked(query: string, options = ''): string {
  const { body } = fields(query, `HIGHLIGHT TAGS < > ${options}`);
  expect(body.replaceAll(/[<>]/g, '')).toBe(TEXT);
  return [...body.matchAll(/<(.*?)>/g)].map(([, word]) => word).join(' ');
}

beforeEach(() => {
  client.pipeline(
    'FLUSHALL',
    'FT.CREATE i LANGUAGE_FIELD in SCHEMA title TEXT NOSTEM body TEXT kind TAG n NUMERIC',
    'FT.SYNUPDATE i g car auto',
    ['HSET', 'k', 'title', 'runs and run', 'body', TEXT, 'kind', 'run', 'n', '80'],
  );
});

describe('HIGHLIGHT', () => {
  it.each([
    ['run', '', 'runs RUNNING'],
    ['runs', 'VERBATIM', 'runs'],
    ['"keeps running"', '', 'keeps RUNNING'],
    ['runn*', '', 'Runner RUNNING'],
    ['*ing', '', 'RUNNING'],
    ["w'k?e*s'", '', 'keeps'],
    ['%runer%', '', 'Runner'],
    ['strasse a\\.b', '', 'Straße a\\.b'],
    ['auto', '', 'car'],
    ['auto | keeps', 'EXPANDER SBSTEM', 'keeps'],
    ['the car', '', 'car'],
    ['th* | car', '', 'car'],
    ['car -(keeps bus)', '', 'car'],
    ['car ~keeps', '', 'keeps car'],
    ['car ~(keeps bus)', '', 'car'],
    ['(keeps bus) | car', '', 'car'],
    ['(keeps @n:[0 1]) | (car @kind:{run})', '', 'car'],
    ['"running keeps" | car', '', 'car'],
    ['@title:keeps | car', '', 'car'],
    ['*', '', ''],
  ])('of %s %s marks %j', (query, options, words) => {
    expect(marked(query, options)).toBe(words);
  });

  it('changes only text fields, each by its own rules', () => {
    expect(fields('run', 'HIGHLIGHT')).toMatchObject({ title: 'runs and <b>run</b>', kind: 'run', n: '80' });
  });

  it("takes stems in each document's language", () => {
    client.ask(['HSET', 'de', 'in', 'german', 'body', 'Häuser']);
    expect(fields('haus', 'HIGHLIGHT').body).toBe('<b>Häuser</b>');
  });

  it('marks an empty text that the query asks for', () => {
    client.pipeline('FT.ALTER i SCHEMA ADD note TEXT INDEXEMPTY', ['HSET', 'k', 'note', '', 'title', '']);
    expect(fields('@note:""', 'HIGHLIGHT')).toMatchObject({ note: '<b></b>', title: '' });
    expect(fields('@note:""', 'SUMMARIZE').note).toBe('... ');
    expect(fields('car', 'HIGHLIGHT').note).toBe('');
  });

  it('takes FIELDS, with other tags for each, and the names that RETURN gives', () => {
    expect(fields('run', 'HIGHLIGHT FIELDS 1 title')).toMatchObject({ body: TEXT });
    const options = 'RETURN 4 title body AS text HIGHLIGHT TAGS ( ) HIGHLIGHT FIELDS 1 title TAGS [ ]';
    expect(fields('run', options)).toEqual({
      title: 'runs and [run]',
      text: expect.stringContaining('(runs)'),
    });
  });

  it.each([
    ['SCHEMA body TEXT', 'HIGHLIGHT FIELDS 1 none', /No such property `none`/],
    ['SCHEMA body TEXT', 'HIGHLIGHT TAGS <b>', /Bad arguments for HIGHLIGHT/],
    ['SCHEMA body TEXT', 'SUMMARIZE LEN -1', /Bad arguments for SUMMARIZE/],
    ['NOHL SCHEMA body TEXT', 'SUMMARIZE', /created with NOHL/],
    ['ON JSON SCHEMA $.a TEXT', 'HIGHLIGHT', /not supported with JSON/],
  ])('in an index with %s refuses %s', (definition, options, error) => {
    client.pipeline('FT.DROPINDEX i', `FT.CREATE i ${definition}`);
    expect(search('car', options)).toMatch(error);
  });

  it('refuses a result that outgrows an answer', () => {
    client.ask(['HSET', 'k', 'body', 'car '.repeat(300)]);
    const tag = 'x'.repeat(60_000);
    expect(search('car', `HIGHLIGHT TAGS ${tag} ${tag}`)).toMatch(/max answer bytes/);
  });
});

describe('SUMMARIZE', () => {
  const body = `ant ${filler(20)} bee\n\nw cat ${filler(20)} ant ant ${filler(20)} end`;
  beforeEach(() => void client.ask(['HSET', 'k', 'body', body]));

  it.each([
    ['LEN 4', 'ant w0 w1 w2 w3... w19 bee w cat w0 w1... w18 w19 ant ant w0 w1 w2 w3... '],
    ['LEN 0 SEPARATOR |', 'ant|bee w cat|ant ant|'],
    ['LEN 0 FRAGS 1 HIGHLIGHT', '<b>bee</b> w <b>cat</b>... '],
    ['LEN 0 FRAGS 2', 'ant... bee w cat... '],
  ])('with %s gives the best fragments in their order', (options, summary) => {
    expect(fields('ant bee cat', `SUMMARIZE ${options}`).body).toBe(summary);
  });

  it('gives the beginning of a text without a match, and never a part of a character', () => {
    client.ask(['HSET', 'k', 'title', 'x'.concat('é'.repeat(20))]);
    expect(fields('*', 'SUMMARIZE LEN 1 FRAGS 1')).toMatchObject({
      body: 'ant w0 w1',
      title: 'xééééé',
      n: '80',
    });
  });

  it('prefers rare words, by the documents that the user may read, also with SORTBY and on shards', () => {
    const cluster = searcher(3);
    const others = Array.from({ length: 20 }, (_none, at) => `HSET other${at} body ant`);
    cluster.client.pipeline('FT.CREATE i SCHEMA body TEXT n NUMERIC', ['HSET', 'k', 'body', body], ...others);
    const command = ['FT.SEARCH', 'i', 'ant cat', ...'SORTBY n SUMMARIZE FRAGS 1 LEN 0'.split(' ')];
    cluster.rig.operate('SHARD SPLIT INTO 4');
    expect(cluster.client.ask(command)).toEqual([1, 'k', ['body', 'cat... ']]);
    const ann = cluster.rig.client();
    const replies = ann.pipeline('ACL SETUSER ann on nopass ~k +@all', 'AUTH ann any', command);
    expect(replies[2]).toEqual([1, 'k', ['body', 'ant... ']]);
  });
});
