/**
 * What a node knows of the continuous backup. The backup reports to each node every second, and the cluster stores only that it
 * has one. So a backup that dies is missed also after all nodes have restarted, until an operator runs BACKUP FORGET.
 */

import { formatAddress } from '../../../base/address.ts';
import type { BackupState } from '../../../base/backup_state.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import type { Connection } from '../../../io/network.ts';
import { type RequestOf, SYSTEM_BUCKET } from '../../../kv/requests/request.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { integerIn } from '../../../protocol/arguments.ts';
import { errorReply, type Reply } from '../../../protocol/reply.ts';
import { HISTORY_KEY, NO_MOMENT } from '../../../wire/backup/history_transfer.ts';
import { INVITATION_KEY, type Invitation, parseInvitation } from '../../../wire/backup/succession.ts';
import { routeAside } from '../../cluster/pipeline.ts';
import { readSystemKey } from '../../cluster/system_keys.ts';
import { memberAddress } from '../../connection/member_address.ts';
import { secretsOf } from '../../options/node_options.ts';
import { transferReply } from './transfer_reply.ts';

type Shards = Parameters<typeof routeAside>[0];

/** Holds the history's name while the cluster has a backup. A restored cluster has another name, and so no backup. */
const BACKUP_KEY = 'backup';
/** A backup that has no moment does not contradict another that has reported one within this time. */
const OTHER_BACKUP_MS = 5000;
const SECRET_BYTES = 16;

interface Report {
  /** On the monotonic clock. */
  readonly moment: { readonly atMs: number; readonly reportedAtMs: number } | null;
  /** The value of `BACKUP_KEY` when the report came. BACKUP FORGET writes a new one each time. */
  readonly stored: string | null;
}

export class BackupStatus {
  readonly #shards: Shards;
  #report: Report | null = null;
  /** As last read. The first group cannot be read while it installs a snapshot. */
  #stored: string | null = null;
  #hasBackup = false;
  #isStoring = false;

  constructor(shards: Shards) {
    this.#shards = shards;
  }

  /** `ageMs` is that of the newest restorable moment. */
  current(): { readonly state: BackupState | null; readonly ageMs: number | null } {
    this.#refresh();
    if (this.#report === null) return { state: this.#hasBackup ? 'unheard' : null, ageMs: null };
    const { moment } = this.#report;
    if (moment === null) return { state: 'unrestorable', ageMs: null };
    return { state: 'restorable', ageMs: Math.round(this.#shards.options.clock.monotonicMs() - moment.atMs) };
  }

  /** @param args The age in milliseconds, or `NO_MOMENT`. A backup that has not read its store yet gives neither. */
  report([word]: readonly Uint8Array[], connection: Connection): Reply {
    const { options } = this.#shards;
    const nowMs = options.clock.monotonicMs();
    this.#refresh();
    let moment = this.#report?.moment ?? null;
    if (word !== undefined && fromUtf8(word) === NO_MOMENT) {
      if (moment !== null && nowMs > moment.reportedAtMs + OTHER_BACKUP_MS) moment = null;
    } else if (word !== undefined) {
      const ageMs = integerIn(word, 0, Number.MAX_SAFE_INTEGER);
      if (ageMs === null) return errorReply('an age is a number of milliseconds');
      moment = {
        atMs: Math.max(nowMs - ageMs, moment?.atMs ?? Number.NEGATIVE_INFINITY),
        reportedAtMs: nowMs,
      };
    }
    this.#report = { moment, stored: this.#stored };
    this.#remember(connection);
    return transferReply(options, []);
  }

  forget(done: (reply: Reply) => void): void {
    const shards = this.#shards;
    const write = storing(`forgotten ${shards.options.random.below(2 ** 32)}`);
    routeAside(shards, write, (result) => done(plainAnswer(result)));
  }

  #refresh(): void {
    const stored = readSystemKey(this.#shards, BACKUP_KEY);
    if (stored === undefined) return;
    this.#stored = stored;
    this.#hasBackup = hasContinuousBackup(this.#shards);
    if (!this.#hasBackup && stored !== this.#report?.stored) this.#report = null;
  }

  /** Stores the backup and its invitation. After BACKUP FORGET the secret is new, so the old one stops working. */
  #remember(connection: Connection): void {
    const { options, first, retirement } = this.#shards;
    const { replica } = first;
    const history = readSystemKey(this.#shards, HISTORY_KEY);
    if (this.#isStoring || !replica.isLeader || !history || retirement !== null) return;
    const stored = replica.raft.configuration.members.map(({ address }) => address);
    const known = readInvitation(this.#shards);
    if (known?.configured === stored.join()) return;
    const invitation: Invitation = {
      history,
      secret: known?.secret ?? secretsOf(options).random(SECRET_BYTES),
      members: stored.flatMap((one) => memberAddress(one, connection, 0) ?? []).map(formatAddress),
      configured: stored.join(),
    };
    this.#isStoring = true;
    replica.propose(storing(JSON.stringify(invitation), INVITATION_KEY), () => {});
    replica.propose(storing(history), () => {
      this.#isStoring = false;
    });
  }
}

export function hasContinuousBackup(shards: Pick<Shards, 'first'>): boolean {
  const stored = readSystemKey(shards, BACKUP_KEY);
  return typeof stored === 'string' && stored === readSystemKey(shards, HISTORY_KEY);
}

/** Null unless the cluster has a continuous backup. */
export function readInvitation(shards: Pick<Shards, 'first'>): Invitation | null {
  if (!hasContinuousBackup(shards)) return null;
  return parseInvitation(readSystemKey(shards, INVITATION_KEY), readSystemKey(shards, HISTORY_KEY));
}

function storing(value: string, key = BACKUP_KEY): RequestOf<'set'> {
  return { type: 'set', bucket: SYSTEM_BUCKET, key: utf8(key), value: utf8(value) };
}
