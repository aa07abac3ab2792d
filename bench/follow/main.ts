/** `npm run bench -- follow`: a standby, a change stream and an undo, each as a process of its own. */

import { Command } from '@commander-js/extra-typings';
import { atLeast, listOf, oneOf, positive } from '../options.ts';
import { formatTable } from '../table.ts';
import { measureCatchingUp, measureEvents } from './catching_up.ts';
import { measureCost } from './cost.ts';
import { measureLag, measureLagThroughS3 } from './lag.ts';
import { measurePromotion, measureSwitch } from './promotion.ts';
import type { Part, Row } from './site.ts';
import { measureUndo } from './undo.ts';

const PARTS = {
  lag: measureLag,
  s3: measureLagThroughS3,
  'catching-up': measureCatchingUp,
  promotion: measurePromotion,
  switch: measureSwitch,
  events: measureEvents,
  undo: measureUndo,
  cost: measureCost,
} satisfies Record<string, Part>;
const NAMES = Object.keys(PARTS) as (keyof typeof PARTS)[];

export const benchFollow = new Command('follow')
  .description('a standby, a change stream and an undo: lag, catching up, promotion, and cost')
  .option('--parts <LIST>', `some of ${NAMES.join(', ')}`, listOf(oneOf(NAMES)), NAMES)
  .option('--rate <N>', 'lag, s3, cost: writes a second', positive, 5000)
  .option('--seconds <S>', 'lag, s3, cost: for which each figure is measured', positive, 12)
  .option('--writes <N>', 'catching-up, events: the writes that the follower misses', atLeast(1000), 400_000)
  .option('--mebibytes <N,N>', 'promotion: the data; TMPDIR needs 8 times that', listOf(positive), [10, 1024])
  .option('--keys <N>', 'undo: the keys that are deleted', atLeast(1000), 100_000)
  .addHelpText('after', '\nThe part s3 needs minio.')
  .action(async ({ parts, ...sizes }) => {
    const rows: Row[] = [['', 'measured', 'gate', 'aim']];
    try {
      for (const name of parts) {
        process.stderr.write(`${name}...\n`);
        for await (const row of PARTS[name](sizes)) {
          process.stderr.write(`  ${row[0]}: ${row[1]}\n`);
          rows.push(row);
        }
      }
    } finally {
      process.stdout.write(formatTable(rows));
    }
  });
