import { expect, it } from 'vitest';
import { NodeMessage } from '../../src/server/peers/node_messages.ts';

it('no two messages between nodes have the same type', () => {
  const types = Object.values(NodeMessage);
  expect(new Set(types).size).toBe(types.length);
});
