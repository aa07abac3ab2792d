/** The scores of sorted sets as text, and how scores and the bounds of ranges are drawn. */
import type { Draws, Slots } from '../command.ts';
import { pickForRun } from './members.ts';

const ODD_SCORES = [
  'inf',
  '+inf',
  '-inf',
  '-0',
  '0.1',
  '-2.5',
  '1e-7',
  '1e21',
  '9007199254740993',
  '1.7e308',
];

export const SCORE_SLOTS: Slots = {
  /** In some runs all scores are 0, as ranges of names need. */
  score: (draws) => {
    const { random } = draws;
    const spread = pickForRun(draws, [0, 0, 2, 2, draws.membersMax]);
    if (spread === 0) return '0';
    return random.chance(120) ? random.pick(ODD_SCORES) : `${random.between(-spread, spread)}`;
  },
  weight: ({ random }) => random.pick(['1', '1', '2', '-1', '0', '0.1', 'inf']),
  min: (draws) => scoreBound(draws, '-inf'),
  max: (draws) => scoreBound(draws, '+inf'),
  minName: (draws) => nameBound(draws, '-'),
  maxName: (draws) => nameBound(draws, '+'),
};

export function parseScore(word: string): number {
  return Number(word.replace('inf', 'Infinity'));
}

/** Integers up to 2^62 have all their digits. Other numbers have the fewest that give the same double, and up to 7 zeros. */
export function formatScore(value: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  if (Math.abs(value) <= 2 ** 62) return `${Number.isInteger(value) ? BigInt(value) : value}`;
  const [mantissa, exponent] = value.toExponential().split('e');
  const [whole, fraction = ''] = mantissa.split('.');
  const zeros = Number(exponent) - fraction.length;
  return zeros > 7 ? value.toExponential() : whole + fraction + '0'.repeat(zeros);
}

function scoreBound(draws: Draws, widest: string): string {
  const { random, stored } = draws;
  if (random.chance(300)) return widest;
  const isStored = stored?.type === 'zset' && random.chance(600);
  const score = isStored ? formatScore(random.pick([...stored.content.values()])) : draws.word('score');
  return random.pick(['', '', '(']) + score;
}

function nameBound(draws: Draws, widest: string): string {
  const { random } = draws;
  if (random.chance(300)) return random.chance(900) ? widest : random.pick(['-', '+']);
  return random.pick(['[', '(']) + draws.word('member');
}
