/** Opens the source of a standby or a change stream, as the command line names it. */
import { parseAddresses } from '../base/address.ts';
import { type ClusterSettings, type OpenSource, openCluster, openHistory } from '../changes/open_source.ts';
import { UsageError } from './args.ts';
import { givenPath } from './given.ts';
import { FORMATS, isHistory } from './history_source.ts';

export interface SourceSettings extends ClusterSettings {
  /** The addresses of some nodes, or a history's. */
  readonly address: string;
  /** These two are empty unless the user has given them. */
  readonly history: string;
  readonly encryptionKeyFile: string;
  /** The option that names a history. Default: `--history`. */
  readonly historyOption?: string;
  /** The time of a history's first moment to take. Default: the newest. */
  readonly startMs?: number;
}

/** It dials nothing yet. @throws UsageError; EnvelopeError `USAGE` */
export async function openFollowerSource(settings: SourceSettings): Promise<OpenSource> {
  const {
    access,
    bytesPerSecond,
    reportAs,
    encryptionKeyFile,
    startMs = Infinity,
    historyOption = '--history',
  } = settings;
  const address = givenPath(settings.address);
  const history = settings.history.trim().toLowerCase() || null;
  if (isHistory(address))
    return await openHistory(address, encryptionKeyFile, { ...FORMATS, history, historyOption, startMs });
  const node = parseAddresses(address);
  if (!node.ok) throw new UsageError(`${address} holds no history, and is no node's address: ${node.why}`);
  if (Number.isFinite(startMs))
    throw new UsageError(`only a history has earlier moments, and ${address} is a node: name its backup`);
  if (history !== null || encryptionKeyFile !== '')
    throw new UsageError(`a history's name and key are for a history, and ${address} is a node`);
  return openCluster(node.value, { access, bytesPerSecond, ...(reportAs && { reportAs }) });
}
