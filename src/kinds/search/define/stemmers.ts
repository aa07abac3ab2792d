/** The stemmers, most of them Snowball's. The stems are stored, so the versions of these libraries are part of the format: see `text.ts`. */

import { stemmer as arabic } from '@orama/stemmers/arabic';
import { stemmer as armenian } from '@orama/stemmers/armenian';
import { stemmer as danish } from '@orama/stemmers/danish';
import { stemmer as dutch } from '@orama/stemmers/dutch';
import { stemmer as finnish } from '@orama/stemmers/finnish';
import { stemmer as french } from '@orama/stemmers/french';
import { stemmer as german } from '@orama/stemmers/german';
import { stemmer as greek } from '@orama/stemmers/greek';
import { stemmer as hungarian } from '@orama/stemmers/hungarian';
import { stemmer as hindi } from '@orama/stemmers/indian';
import { stemmer as indonesian } from '@orama/stemmers/indonesian';
import { stemmer as irish } from '@orama/stemmers/irish';
import { stemmer as italian } from '@orama/stemmers/italian';
import { stemmer as lithuanian } from '@orama/stemmers/lithuanian';
import { stemmer as nepali } from '@orama/stemmers/nepali';
import { stemmer as norwegian } from '@orama/stemmers/norwegian';
import { stemmer as portuguese } from '@orama/stemmers/portuguese';
import { stemmer as romanian } from '@orama/stemmers/romanian';
import { stemmer as russian } from '@orama/stemmers/russian';
import { stemmer as serbian } from '@orama/stemmers/serbian';
import { stemmer as spanish } from '@orama/stemmers/spanish';
import { stemmer as swedish } from '@orama/stemmers/swedish';
import { stemmer as tamil } from '@orama/stemmers/tamil';
import { stemmer as turkish } from '@orama/stemmers/turkish';
import { stem as english } from 'porter2';

const YIDDISH_LETTERS: Readonly<Record<string, string>> = {
  ך: 'כ',
  ם: 'מ',
  ן: 'נ',
  ף: 'פ',
  ץ: 'צ',
  װ: 'וו',
  ױ: 'וי',
  ײ: 'יי',
};

/** A light stemmer. It drops points, spells final letters and ligatures plainly, and cuts the prefix of participles and one ending. */
function yiddish(word: string): string {
  return word
    .replace(/[\u05b0-\u05c7]/g, '')
    .replace(/[ךםןףץװױײ]/g, (letter) => YIDDISH_LETTERS[letter])
    .replace(/^גע(?=.{4})/, '')
    .replace(/(?<=.{3})(ענ|עס|ער|עמ|סט|ימ|ט|נ|ס|ע)$/, '');
}

export const STEMMERS = {
  arabic,
  armenian,
  // Its words have no endings.
  chinese: (word) => word,
  danish,
  dutch,
  english,
  finnish,
  french,
  german,
  greek,
  hindi,
  hungarian,
  indonesian,
  irish,
  italian,
  lithuanian,
  nepali,
  norwegian,
  portuguese,
  romanian,
  russian,
  serbian,
  spanish,
  swedish,
  tamil,
  turkish,
  yiddish,
} satisfies Record<string, (word: string) => string>;

export type Language = keyof typeof STEMMERS;

/** The first version of an index's rules lacks them. */
export const LATER_LANGUAGES: readonly Language[] = ['chinese', 'hindi', 'yiddish'];

export function isLanguage(name: string): name is Language {
  return Object.hasOwn(STEMMERS, name);
}
