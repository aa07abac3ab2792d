/** Stops a node's process on request. */
import type { Logger } from '../io/logger.ts';
import { notifySystemd } from '../io/node/systemd.ts';
import type { Node } from '../server/node/node.ts';
import { exitStatusOf } from './exit_status.ts';
import type { Stopper } from './stop_request.ts';

const SECOND_SIGNAL_STATUS = 130;

/**
 * @param node Null during recovery, which is crash-safe, so the process exits at once. An open node may vote and lead even
 * before it listens, so it stops gracefully.
 */
export function stopperOf(node: Node | null, logger: Logger): Stopper {
  const exit = (error: Error | null): void => {
    if (error === null) logger.log('info', 'stopped');
    else process.stderr.write(`envelopedb: ${error.message}\n`);
    process.exit(error === null ? 0 : exitStatusOf(error));
  };
  return {
    stop: (cause) => {
      logger.log('info', 'stopping', { cause });
      notifySystemd('STOPPING=1', logger);
      if (node === null) exit(null);
      else node.stop(exit);
    },
    onRepeat: () => process.exit(SECOND_SIGNAL_STATUS),
  };
}
