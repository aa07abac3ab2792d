/** Sends this node's tables and log to backups and to followers, and shows how far each is behind. */

import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { integerIn } from '../../../protocol/arguments.ts';
import { ANY, family } from '../../../protocol/definition.ts';
import { ADMIN, task } from '../../../protocol/node_commands.ts';
import { ANY_HISTORY } from '../../../wire/backup/table_transfer.ts';
import { feature } from '../feature.ts';
import { BackupSource } from './backup_source.ts';
import { BackupStatus } from './backup_status.ts';
import { FollowerStatus } from './follower_status.ts';
import { HistorySource } from './history_source.ts';
import { lagFields, lagMetrics } from './lag_figures.ts';
import { NearCut } from './near_cut.ts';
import { OriginTables } from './origin_tables.ts';
import { forReadersOfAll } from './transfer_reply.ts';

const UNGUARDED = feature({
  needs: ['options', 'shards', 'bus', 'peers', 'disk', 'commands'],
  start({ options, shards, bus, peers, disk }) {
    const history = new HistorySource(shards);
    return {
      backups: new BackupSource(options, shards),
      origin: new OriginTables(shards, history, () => disk.reserve.level !== 'ample'),
      history,
      cuts: new NearCut(options, bus, history),
      status: new BackupStatus(shards),
      followers: new FollowerStatus({ shards, bus, peers }, () => history.onReport()),
    };
  },
  commands: {
    BACKUP: {
      group: 'server',
      help: [
        'FORGET|MARK|CONFIRM|CUT|LOG|KEEP|ORIGIN|HOLD|READ|HASH|REPORT|FOLLOWS|STANDBY [argument...]',
        'FORGET ends the warnings about a continuous backup that was stopped for good, or with a name those about a standby or a change stream. The others serve those programs',
      ],
      ...family('admin', {
        FORGET: task('backup|forget', { ...ADMIN, isRepeatable: true }, 0, 1),
        HOLD: task('backup|hold', { ...ADMIN, users: 'current', isDirect: true }),
        READ: task('backup|read', { ...ADMIN, isDirect: true }, 3, 4),
        MARK: task('backup|mark', { ...ADMIN, isDirect: true }, 1),
        REPORT: task('backup|report', { ...ADMIN, isDirect: true }, 0, 1),
        FOLLOWS: task('backup|follows', { ...ADMIN, isDirect: true }, 4, 5),
        STANDBY: task('backup|standby', { ...ADMIN, isDirect: true }, 3),
        ORIGIN: task('backup|origin', { ...ADMIN, users: 'current', isDirect: true }, 1),
        CONFIRM: task('backup|confirm', { ...ADMIN, isDirect: true }),
        CUT: task('backup|cut', { ...ADMIN, isDirect: true }, 1, ANY),
        LOG: task('backup|log', { ...ADMIN, isDirect: true }, 4),
        KEEP: task('backup|keep', { ...ADMIN, users: 'current', isDirect: true }, 1, ANY),
        HASH: task('backup|hash', { ...ADMIN, isDirect: true }, 3, 4),
      }),
    },
  },
  tasks: {
    'backup|hold': (_none, client, { backups }, done) => done(backups.renew(client)),
    'backup|read': (args, client, { backups }, done) => done(backups.read(client, args, 'bytes')),
    'backup|hash': (args, client, { backups }, done) => done(backups.read(client, args, 'hash')),
    'backup|mark': (args, client, { history }, done) => done(history.mark(client, args)),
    'backup|report': (args, client, { history, status }, done) => {
      const reply = status.report(args, client.connection);
      if (reply.type !== 'error') history.onReport();
      done(reply);
    },
    'backup|follows': (args, _client, { followers }, done) => done(followers.report(args)),
    'backup|standby': (args, client, { followers, commands }, done) => {
      const standby = commands.find(utf8('standby'));
      const mayPromote =
        standby !== null && client.rights?.writesAll === true && client.rights.mayRun(standby);
      done(followers.enrol(args, mayPromote ? client.connection : null));
    },
    'backup|origin': ([name], client, { backups, history, origin }, done) =>
      done(history.refusalOf(name) ?? backups.keepOrigin(client, origin)),
    'backup|forget': ([name], _client, { status, followers }, done) =>
      name === undefined ? status.forget(done) : followers.forget(name, done),
    'backup|confirm': (_none, client, { history }, done) => history.confirm(client, done),
    'backup|cut': (args, _client, { cuts }, done) => cuts.take(args, done),
    'backup|log': (args, _client, { history }, done) => done(history.entries(args)),
    'backup|keep': ([name, ...groups], client, { backups, history }, done) => {
      const refusal = fromUtf8(name) === ANY_HISTORY ? null : history.refusalOf(name);
      const groupOf = (word: Uint8Array) => history.groupOf(integerIn(word, 0, 2 ** 32) ?? 0);
      if (refusal === null) backups.keep(client, [...new Set(groups.map(groupOf))], done);
      else done(refusal);
    },
  },
  metrics: ({ options, backups, status, followers }, out) => {
    const { state, ageMs } = status.current();
    out.gauge('backups', 'Backups being read', backups.size);
    const help = 'Age of the newest moment that the continuous backup can restore';
    out.gauge('backup_age_seconds', help, state === null ? [] : (ageMs ?? Number.POSITIVE_INFINITY) / 1000);
    lagMetrics(out, followers.current(), options.standby?.status());
  },
  info: ({ options, status, followers }) => {
    const { state, ageMs } = status.current();
    return {
      Stats: {
        ...(state !== null && { backup_state: state }),
        ...(ageMs !== null && { backup_age_ms: ageMs }),
      },
      Replication: lagFields(followers.current(), options.standby?.status()),
    };
  },
  consoleFields: ({ options, backups, status, followers }) => {
    const { state, ageMs } = status.current();
    const lags = lagFields(followers.current(), options.standby?.status());
    return { backups: backups.size, backupState: state, backupAgeMs: ageMs, ...lags };
  },
  on: {
    group: ({ history }, hosted) => history.onGroup(hosted),
    clientGone: ({ backups, history }, client) => {
      backups.close(client);
      history.onClientGone(client);
    },
    stopping: ({ backups, origin }) => {
      backups.stop();
      origin.stop();
    },
    stop: ({ history }) => history.stop(),
  },
});

export const BACKUP = forReadersOfAll(UNGUARDED);
