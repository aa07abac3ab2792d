/** Opens the source that `--standby-of` names. */
import type { OpenSource } from '../changes/open_source.ts';
import type { Values } from './args.ts';
import { openFollowerSource } from './follower_source.ts';
import { standbyAccessOf } from './standby_settings.ts';

/** @param name Under which the primary shows this standby. */
export async function standbySourceOf(flags: Values, name: string): Promise<OpenSource> {
  return await openFollowerSource({
    address: String(flags['standby-of']),
    access: () => standbyAccessOf(flags),
    bytesPerSecond: Number(flags['standby-bytes-per-second']),
    history: String(flags['standby-history']),
    historyOption: '--standby-history',
    encryptionKeyFile: String(flags['encryption-key-file']),
    reportAs: { use: 'standby', name, life: 'permanent' },
  });
}
