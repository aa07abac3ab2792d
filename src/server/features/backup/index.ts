/** Sends this node's tables to `envelopedb backup`. */
import { ANY, family } from '../../../protocol/definition.ts';
import { ADMIN, task } from '../../../protocol/node_commands.ts';
import { feature } from '../feature.ts';
import { BackupSource } from './backup_source.ts';

export const BACKUP = feature({
  needs: ['options', 'shards'],
  start: ({ options, shards }) => ({ backups: new BackupSource(options, shards) }),
  commands: {
    BACKUP: {
      group: 'server',
      help: [
        'OPEN|SHARDS|HOLD|LOCK|UNLOCK|READ|DIGEST [argument...]',
        'The tables of this node, for envelopedb backup',
      ],
      ...family('admin', {
        OPEN: task('backup|open', { ...ADMIN, users: 'current', isDirect: true }, 0, 1),
        SHARDS: task('backup|shards', { ...ADMIN, users: 'current', isDirect: true }),
        HOLD: task('backup|hold', { ...ADMIN, users: 'current', isDirect: true }, 0, ANY),
        LOCK: task('backup|lock', { ...ADMIN, isDirect: true }, 1),
        UNLOCK: task('backup|unlock', { ...ADMIN, isDirect: true }, 0, 1),
        READ: task('backup|read', { ...ADMIN, isDirect: true }, 3, 4),
        DIGEST: task('backup|digest', { ...ADMIN, isDirect: true }, 3, 4),
      }),
    },
  },
  tasks: {
    'backup|open': (args, client, { backups }, done) => backups.open(client, args, done),
    'backup|shards': (_none, client, { backups }, done) => done(backups.shards(client)),
    'backup|hold': (args, client, { backups }, done) => backups.hold(client, args, done),
    'backup|lock': (args, client, { backups }, done) => backups.lock(client, args, done),
    'backup|unlock': (args, client, { backups }, done) => backups.unlock(client, args, done),
    'backup|read': (args, client, { backups }, done) => done(backups.read(client, args, 'bytes')),
    'backup|digest': (args, client, { backups }, done) => done(backups.read(client, args, 'digest')),
  },
  metrics: ({ backups }, out) => out.gauge('backups', 'Backups being read', backups.size),
  consoleFields: ({ backups }) => ({ backups: backups.size }),
  on: {
    clientGone: ({ backups }, client) => backups.close(client),
    stopping: ({ backups }) => backups.stop(),
  },
});
