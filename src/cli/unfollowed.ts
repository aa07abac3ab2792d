/** `envelopedb unfollowed`. */

import { join } from 'node:path';
import { parseAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import { seamsFor } from '../client/seams.ts';
import { formatSlots } from '../codec/slots.ts';
import { escapeName } from '../display/escape.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { lockToRead } from '../io/node/directory_lock.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import { nodeSecrets } from '../io/node/secrets.ts';
import type { Steps } from '../io/steps.ts';
import { PromotionLink } from '../standby/promotion/promotion_link.ts';
import { listUnfollowed, type Unfollowed, type ValueReceiver } from '../standby/promotion/unfollowed.ts';
import type { Values } from './args.ts';
import { NOT_ALL_COPIED } from './exit_status.ts';
import { given } from './given.ts';
import { Printer } from './printer.ts';
import { Progress } from './progress.ts';
import { withScratch } from './scratch.ts';
import { accessOf } from './security_flags.ts';
import { shellWord } from './shell_word.ts';
import { assertStore, offlineDisk } from './store_directory.ts';
import { ValueFiles } from './value_files.ts';

const REPLY_MS = 30_000;

export async function runUnfollowed(directory: string, values: Values): Promise<void> {
  const disk = offlineDisk();
  assertStore(disk, directory);
  const node = given('--node', parseAddress(String(values.node)));
  const folder = String(values.values).trim();
  using files = folder === '' ? null : new ValueFiles(folder);
  const link = new PromotionLink([node], { ...seamsFor(accessOf(values)), secrets: nodeSecrets }, REPLY_MS);
  const [printer, progress] = [new Printer(process.stdout), new Progress(process.stderr)];
  let count = 0;
  function* onFound(found: Unfollowed): Steps<void> {
    count++;
    progress.end();
    const line =
      found.change === 'setting'
        ? `changed ${found.name}`
        : `${found.change} ${found.bucket} ${escapeName(found.key)}`;
    yield (done) =>
      void printer
        .line(line)
        .then((isRead) => done(isRead ? null : new EnvelopeError('CLOSED', 'the output is closed')), done);
  }
  const receiver: ValueReceiver | null = files && {
    onRecord: (bucket, record) => files.add(bucket, record),
    onWarning: (message) => void process.stderr.write(`${message}\n`),
  };
  const options = {
    disk,
    clock: new NodeClock(),
    compressions: nodeCompressions,
    directory,
    link,
    onFound,
    ...(receiver && { values: receiver }),
  };
  const release = lockToRead(directory);
  try {
    // Beside the tables, so that they can be linked.
    const unknown = await withScratch(directory, (scratch) =>
      runToEnd(listUnfollowed({ ...options, scratch, onProgress: (text) => progress.note(text) })),
    );
    progress.end();
    files?.finish();
    for (const [bucket, name] of files?.names ?? []) {
      const words = [
        shellWord(join(folder, name)),
        `--bucket=${shellWord(bucket)}`,
        '--node',
        shellWord(String(values.node)),
      ];
      process.stderr.write(`to write them again: envelopedb import ${words.join(' ')}\n`);
    }
    if (count === 0) await printer.line(`${directory} has nothing that the new cluster lacks`);
    else process.exitCode = NOT_ALL_COPIED;
    if (unknown.length > 0)
      process.stderr.write(
        `other nodes of that cluster may have more writes of the slots ${unknown.map(formatSlots).join(', ')}: run this there too\n`,
      );
  } finally {
    await printer.end();
    link.close();
    release();
  }
}
