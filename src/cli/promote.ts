/** `envelopedb promote`. */

import { type Address, describeStored, parseAddresses } from '../base/address.ts';
import { seamsFor } from '../client/seams.ts';
import { NodeClock } from '../io/node/clock.ts';
import { NodeRandom } from '../io/node/random.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import { nodeSecrets } from '../io/node/secrets.ts';
import { cancelPromotion, promote } from '../standby/promotion/promote.ts';
import { UsageError, type Values } from './args.ts';
import { given } from './given.ts';
import { localTime } from './moment_time.ts';
import { accessOf } from './security_flags.ts';

export async function runPromote(values: Values): Promise<void> {
  const listOf = (option: string): readonly Address[] =>
    values[option] === '' ? [] : given(`--${option}`, parseAddresses(String(values[option])));
  if (values.node === '') throw new UsageError("--node is missing: name the standby's nodes");
  const options = {
    ...seamsFor(accessOf(values)),
    clock: new NodeClock(),
    random: new NodeRandom(),
    secrets: nodeSecrets,
    nodes: listOf('node'),
    without: listOf('without'),
    primary: listOf('primary'),
    announced: listOf('announce'),
    isPrimaryLost: values['primary-is-lost'] === true,
    takesOldUsers: values['with-old-users'] === true,
    waitMs: Number(values['wait-ms']),
    onProgress: (text: string) => void process.stderr.write(`${text}\n`),
  };
  if (values.cancel === true) {
    await runToEnd(cancelPromotion(options));
    process.stdout.write('the standby follows again\n');
    return;
  }
  const { plan, unannounced, wasLockedOut } = await runToEnd(promote(options));
  const who =
    plan.members.length === 0 ? 'the server' : `the cluster of ${plan.members.map(describeStored).join()}`;
  const loss =
    plan.retired === null
      ? 'Later writes of the old primary are not in it: list them with envelopedb unfollowed. Keep that one stopped if you can: it stops serving by itself only if it knew this standby, and once it hears of this promotion'
      : options.isPrimaryLost
        ? 'The old primary has retired, and it has all writes of that one. It lacks any that an earlier successor took'
        : 'The old primary has retired, and no write is lost';
  process.stdout.write(
    `${who} takes writes\nIts last moment from the old primary is ${localTime(plan.timeMs)}, of history ${plan.history}\n${loss}\n`,
  );
  if (wasLockedOut)
    process.stderr.write(
      "envelopedb: the old primary had refused this standby's login, so a change of passwords may be lost: check ACL LIST, and repeat that change\n",
    );
  if (unannounced === null) return;
  process.stderr.write(
    `envelopedb: the old primary cannot send its proxies here, since ${unannounced}. Repeat the command, or give them these nodes\n`,
  );
  process.exitCode = 1;
}
