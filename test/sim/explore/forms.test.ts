/** Forms tell requests apart that take the same branches. */

import { expect, it } from 'vitest';
import { linesOfCorpus } from '../../../sim/database/explore/corpus_file.ts';
import { decodeShortScenario } from '../../../sim/database/explore/scenario_file.ts';
import { formsOfCommand, formsOfTalk } from '../../../sim/database/explore/search/forms.ts';
import { TALKS } from '../../../sim/database/explore/talks/all.ts';
import type { Reply } from '../../../sim/database/model/reply.ts';

const formsOf = (command: string, reply: Reply = 1) => formsOfCommand(command.split(' '), reply);

it('two options together have a form that neither has alone', () => {
  const known = [...formsOf('ZADD k XX 1 m'), ...formsOf('ZADD k CH 1 m')];
  expect(formsOf('ZADD k XX CH 1 m').filter((form) => !known.includes(form))).toEqual([
    expect.stringMatching(/: XX CH$/),
  ]);
});

it('a command has the same forms with other values, and other forms with an empty answer', () => {
  expect(formsOf('ZADD other 2 n')).toEqual(formsOf('ZADD k 1 m'));
  expect(formsOf('ZADD k 1 m', 0).filter((form) => formsOf('ZADD k 1 m').includes(form))).toEqual([]);
});

it("each word of a talk's slot is a form", () => {
  expect(formsOfTalk(['ROLL', '1'])).not.toEqual(formsOfTalk(['ROLL', '2']));
});

it('the corpus has every talk', () => {
  const steps = linesOfCorpus().flatMap((line) => decodeShortScenario(line).steps);
  const said = steps.flatMap((step) => ('say' in step ? [step.say] : []));
  const missing = TALKS.filter(({ grammar }) => !said.some((words) => grammar.parse(words) !== null));
  expect(missing.map(({ syntax }) => syntax)).toEqual([]);
});
