/**
 * Defines the search indexes of Redis in a bucket, with their aliases and synonyms. The node then builds each from the copied keys.
 * An index or alias that the bucket has already stays as it is, so this may be repeated.
 */

import { counted } from '../../../base/counted.ts';
import { EnvelopeError } from '../../../base/errors.ts';
import { exportSynonyms, SEARCH_EXCHANGE } from '../../../kinds/search/exchange.ts';
import { itemsOf, type ReadReply, type Words } from '../../../protocol/kind_exchange.ts';
import { ExportRun, type Link, type Warn } from '../export_run.ts';
import { outcomeOf } from '../read_kinds.ts';
import { toBuffer } from '../record.ts';
import { type DescribedIndex, describedIndex, wordOf } from './index_info.ts';

/** No stop word. */
const PROBE = 'sounding';
/** How FT.EXPLAIN shows the sound of a word. */
const SOUND = /<\w+\(expanded\)/;

export interface IndexSource {
  /** The text of INFO EVERYTHING, or null. */
  readonly info: string | null;
  readonly masterLinks: readonly Link[];
}

/**
 * Asks only if INFO counts any, so that a user who may only read gets no refusal.
 * @param target The bucket of database 0, in which Redis has all its indexes. Null if that is not copied.
 */
export async function copyIndexes(source: IndexSource, target: Link | null, warn: Warn): Promise<void> {
  const count = Number(/^search_number_of_indexes:([1-9]\d*)/m.exec(source.info ?? '')?.[1] ?? 0);
  if (count === 0) return;
  const all = counted(count, 'search index', 'search indexes');
  if (target === null) return warn(`not copied: ${all} of database 0`);
  const seen = new Set<string>();
  let hasListedAliases = true;
  // Without a coordinator, each master of a Redis Cluster has indexes of its own.
  for (const master of source.masterLinks) {
    const [list] = await master.send([['FT._LIST']]);
    if (list.type === 'error')
      return warn(`not copied: ${all}, because Redis refuses FT._LIST: ${list.text}`);
    for (const listed of itemsOf(list)) {
      const name = 'text' in listed ? listed.text : String(wordOf(listed));
      if (seen.has(name)) continue;
      seen.add(name);
      if (await copyDefinition(name, master, target, warn)) {
        await copySynonyms(name, master, target, warn);
        hasListedAliases = (await copyAliases(name, master, target, warn)) && hasListedAliases;
      }
    }
  }
  if (!hasListedAliases)
    warn(
      'not copied: the aliases of search indexes, if there are any, because Redis does not list them: repeat their FT.ALIASADD here',
    );
}

/** Returns whether the bucket has the index now. */
async function copyDefinition(name: string, master: Link, target: Link, warn: Warn): Promise<boolean> {
  const leaveOut = (why: string): false => {
    warn(`not copied: the search index '${name}': ${why}`);
    return false;
  };
  const [info] = await master.send([['FT.INFO', name]]);
  if (info.type === 'error') return leaveOut(info.text);
  let described: DescribedIndex;
  try {
    described = describedIndex(info);
  } catch (error) {
    if (error instanceof EnvelopeError) return leaveOut(error.message);
    throw error;
  }
  const lacks: Warn = (what) => warn(`not copied: in the search index '${name}', ${what}`);
  for (const field of described.leftOut) lacks(field);
  const { words } = describedIndex(info, await phoneticFields(name, described, master, lacks));
  return await define(['FT.CREATE', name, ...words], `the search index '${name}'`, target, warn);
}

/** Only the plan of a query tells them: Redis adds a word's sound to it, and refuses to do so in any other field. */
async function phoneticFields(
  name: string,
  { textFields, hasMixedOrder }: DescribedIndex,
  master: Link,
  lacks: Warn,
): Promise<string[]> {
  if (textFields.length === 0) return [];
  const hasSound = (plan: ReadReply): boolean => plan.type !== 'error' && SOUND.test(String(wordOf(plan)));
  const [plan] = await master.send([['FT.EXPLAIN', name, PROBE]]);
  if (plan.type === 'error') lacks(`PHONETIC, if a field has it: Redis refuses FT.EXPLAIN: ${plan.text}`);
  if (!hasSound(plan)) return [];
  if (textFields.length === 1) return [...textFields];
  const plans = await master.send(
    textFields.map((field) => [
      'FT.EXPLAIN',
      name,
      `@${field.replace(/[^\w\x80-\uffff]/g, '\\$&')}:(${PROBE})=>{$phonetic:true}`,
    ]),
  );
  const found = textFields.filter((_field, at) => hasSound(plans[at]));
  const isUnclear = plans.some((one) => one.type === 'error' && !one.text.includes('phonetic'));
  // Some of Redis' checks take a field's place among the text fields for its place among all.
  if (found.length === 0 || isUnclear || hasMixedOrder)
    lacks(
      `PHONETIC may differ, since Redis does not tell for sure which fields have it: here they are [${found}]`,
    );
  return found;
}

async function copySynonyms(name: string, master: Link, target: Link, warn: Warn): Promise<void> {
  const refusals = new Set<string>();
  const updates: Words[] = [];
  for await (const records of new ExportRun(exportSynonyms(name), warn).pages(master))
    updates.push(...records.map(({ words }) => words));
  for (const reply of updates.length === 0 ? [] : await target.send(updates))
    if (reply.type === 'error') refusals.add(reply.text);
  for (const refusal of refusals) warn(`not copied: some synonyms of the search index '${name}': ${refusal}`);
}

/** Returns whether Redis has listed them. Up to 8.8 it has no command for that. */
async function copyAliases(name: string, master: Link, target: Link, warn: Warn): Promise<boolean> {
  const [aliases] = await master.send([['FT.ALIASLIST', name]]);
  if (aliases.type === 'error') return false;
  for (const alias of itemsOf(aliases).map(wordOf))
    await define(['FT.ALIASADD', alias, name], `the search alias '${alias}'`, target, warn);
  return true;
}

/** Returns whether the name now means what the command says. */
async function define(words: Words, title: string, target: Link, warn: Warn): Promise<boolean> {
  const [reply] = await target.send([words]);
  if (reply.type !== 'error') return true;
  let isSame = true;
  const onOther: Warn = (message) => {
    isSame = false;
    warn(message);
  };
  if (await outcomeOf(SEARCH_EXCHANGE.isHarmless(reply.text, words.map(toBuffer), ''), target, onOther))
    return isSame;
  warn(`not copied: ${title}: ${reply.text}`);
  return false;
}
