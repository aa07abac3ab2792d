/** CLOCKS: the wall clock of each node. CONTRIBUTING.md shows this feature. */
import { decodeNumber } from '../../src/kv/requests/field_codecs.ts';
import { ADMIN, task } from '../../src/protocol/node_commands.ts';
import { replyOf } from '../../src/protocol/reply.ts';
import { feature } from '../../src/server/features/feature.ts';
import type { Query } from '../../src/server/peers/bus.ts';
import { messageTypes } from '../../src/server/peers/node_messages.ts';

const MessageType = messageTypes({ ClockQuestion: 900, ClockAnswer: 901 });
const WALL_MS: Query<number> = {
  question: MessageType.ClockQuestion,
  answer: MessageType.ClockAnswer,
  decode: ([ms]) => decodeNumber(ms),
};

export const CLOCKS = feature({
  needs: ['options', 'clock', 'bus'],
  start({ clock, bus }) {
    const wallMs = (): number => Math.floor(clock.wallMs());
    bus.answer(WALL_MS, (_fields, reply) => reply([wallMs()]));
    return { wallMs };
  },
  commands: {
    CLOCKS: {
      group: 'server',
      help: ['', 'The wall clock of each node that answers'],
      ...task('clocks', { ...ADMIN, isRepeatable: true }),
    },
  },
  tasks: {
    clocks(_args, _client, { options, bus, wallMs }, done) {
      bus.ask(WALL_MS, {
        waitMs: 1000,
        done: (answers) => done(replyOf([[options.id, wallMs()], ...answers])),
      });
    },
  },
  info: ({ wallMs }) => ({ Server: { wall_ms: wallMs() } }),
});
