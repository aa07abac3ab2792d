/** The column on the right: the checker's verdict, the story's steps, and the events with the visitor's commands. */
import { byId, element } from '../../report/page/dom.js';
import { seconds } from '../../report/seconds.ts';
import { formatLink, openingOf } from '../link.ts';
import type { Session } from '../session.ts';
import { STORIES, STORY_NAMES } from '../stories.ts';
import { fill, setText, typedById } from './elements.ts';

const EVENTS_SHOWN = 200;
const KEYS_SHOWN = 4;

export function drawSidebar(session: Session): void {
  drawVerdict(session);
  drawStory(session);
  drawEvents(session);
  setText(byId('hash'), session.hash);
}

function drawVerdict(session: Session): void {
  const { failure, operations, uncheckedKeys } = session.verdict();
  byId('verdict').className = failure === null ? 'held' : 'failed';
  const failed = failure?.check === 'linearizability' ? 'a wrong answer' : failure?.check;
  const isComplete = uncheckedKeys.length === 0;
  const passed = isComplete ? 'all is correct' : 'the checked keys are correct';
  setText(byId('verdict-title'), failure === null ? `✓ Checker: ${passed}` : `✗ Checker: ${failed}`);
  const keys =
    uncheckedKeys.slice(0, KEYS_SHOWN).join(', ') + (uncheckedKeys.length > KEYS_SHOWN ? ' …' : '');
  const held = isComplete
    ? `Raft’s rules hold, and ${operations} reads and writes are linearizable.`
    : `Raft’s rules hold. Not checked: ${keys}. The checker follows only GET, SET and DEL, and gives up if too many outcomes are unknown.`;
  setText(byId('verdict-text'), failure?.message ?? held);
}

function drawStory({ story, teller, link, remark }: Session): void {
  setText(byId('story-title'), story.steps.length === 0 ? story.title : `${story.title}: what to watch`);
  setText(byId('story-intro'), story.intro);
  const done = teller.stepTimesUs.length;
  const isOver = teller.endedUs !== null;
  fill(byId('steps'), [teller.texts, done, isOver], () =>
    teller.texts.slice(0, isOver ? done : undefined).map((text, at) => {
      const state = at === done - 1 ? 'done latest' : at < done ? 'done' : 'coming';
      return element('li', { class: state, ...(at === done - 1 && { 'aria-current': 'step' }) }, [text]);
    }),
  );
  byId('remark').hidden = remark === null;
  setText(byId('remark'), remark ?? '');
  byId('bug-label').hidden = story.bug === undefined && link.bug === null && link.story !== 'free';
  typedById('bug', HTMLInputElement).checked = link.bug !== null;
  const next = STORY_NAMES.at(STORY_NAMES.indexOf(link.story) + 1);
  const anchor = typedById('next', HTMLAnchorElement);
  // A visitor who interferes may keep the story from ending.
  anchor.hidden = next === undefined || (done < story.steps.length && link.actions.length === 0);
  if (next === undefined) return;
  setText(anchor, `Next: ${STORIES[next].title} →`);
  anchor.setAttribute('href', `#${formatLink(openingOf(next, link.seed))}`);
}

function drawEvents({ cluster: { journal, prompt } }: Session): void {
  const list = byId('events');
  const events = [...journal.notes.slice(-EVENTS_SHOWN), ...prompt.exchanges.slice(-EVENTS_SHOWN)]
    .sort((a, b) => a.atUs - b.atUs)
    .slice(-EVENTS_SHOWN);
  const hasChanged = fill(list, [events, list.clientHeight], () =>
    events.map((event) => {
      const time = element('time', {}, [seconds(event.atUs)]);
      if ('tone' in event)
        return element('li', { class: event.tone }, [time, element('span', {}, [event.text])]);
      const asked = element('code', {}, [
        element('small', {}, [`node ${event.node}> `]),
        event.command ?? '',
      ]);
      const reply = element(
        'samp',
        { class: event.isError ? 'error' : event.reply === null ? 'waiting' : '' },
        [event.reply ?? 'waiting …'],
      );
      return element('li', { class: 'typed' }, [time, element('span', {}, [asked, reply])]);
    }),
  );
  if (hasChanged) list.scrollTop = list.scrollHeight;
}
