export default {
  nodes: 3,
  proxy: true,
  processes: { chat: { file: 'chat.cjs', count: 2 } },
  faults: { processCrashEveryMs: 2000, processPauseEveryMs: 2000 },
  async check({ printed }) {
    for (const host of ['chat1', 'chat2']) await printed(`${host} over websocket`);
  },
};
