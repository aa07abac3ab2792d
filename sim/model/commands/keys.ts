/** Commands for keys of any type. */
import { type Family, read, write } from '../command.ts';

export const KEYS: Family = {
  name: 'keys',
  type: null,
  slots: {},
  commands: [
    write('DEL anyKey...', (args, db) => args.all('anyKey').filter((key) => db.delete(key)).length),
    read('KEYS *', (_args, db) => db.all().map(({ key }) => key), 'scans'),
    write('PEXPIRE anyKey count', (args, db) => {
      const [key, stored] = [args.one('anyKey'), db.find(args.one('anyKey'))];
      if (stored !== undefined) db.put(key, stored, db.nowMs(key) + args.number('count'));
      return Number(stored !== undefined);
    }),
    read('PEXPIRETIME anyKey', (args, db) => {
      const stored = db.find(args.one('anyKey'));
      return stored === undefined ? -2 : (stored.expiresAtMs ?? -1);
    }),
    read('PTTL anyKey', (args, db) => {
      const stored = db.find(args.one('anyKey'));
      if (stored === undefined) return -2;
      return stored.expiresAtMs === null ? -1 : stored.expiresAtMs - db.nowMs(stored.key);
    }),
  ],
};
