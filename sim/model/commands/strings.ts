/** Strings. */
import { type Family, read, write } from '../command.ts';

export const STRINGS: Family = {
  name: 'string',
  type: 'string',
  slots: {},
  dump: ({ key }) => [['GETREV', key]],
  commands: [
    read('GET key', (args, db) => db.get(args.one('key'), 'string') ?? null),
    read('GETREV key', (args, db) => {
      const key = args.one('key');
      const value = db.get(key, 'string');
      return value === undefined ? null : [db.find(key)?.revision ?? 0, value];
    }),
    write('SET key value', (args, db) => {
      db.put(args.one('key'), { type: 'string', content: args.one('value') }, null);
      return 'OK';
    }),
    write('APPEND key value', (args, db) => {
      const content = (db.get(args.one('key'), 'string') ?? '') + args.one('value');
      db.put(args.one('key'), { type: 'string', content });
      return content.length;
    }),
  ],
};
