/** Says what a crash has taken from a machine's files. */
import { commonPrefixLength, equalBytes } from '../../../src/codec/bytes.ts';
import { counted } from '../../cli/counted.ts';
import type { SimDisk } from '../../env/disk.ts';
import { DRAFT, SAVED_FILE } from '../saved_state.ts';

const FILES_MAX = 3;
const QUOTED_BYTES_MAX = 60;

export type Files = ReadonlyMap<string, Uint8Array>;

export function filesOn(disk: SimDisk): Files {
  return new Map(disk.files().flatMap((path) => (path === DRAFT ? [] : [[path, disk.readRaw(path)]])));
}

/** @param isSaving A `save` had not ended. @returns Such as `the last 9 bytes of /log`, or null if nothing is lost. */
export function describeLosses(before: Files, after: Files, isSaving: boolean): string | null {
  const losses = [...new Set([SAVED_FILE, ...before.keys(), ...after.keys()])].flatMap((path) => {
    const [had, has] = [before.get(path), after.get(path)];
    const isSame = had === undefined || has === undefined ? had === has : equalBytes(had, has);
    if (path === SAVED_FILE) return isSame && !isSaving ? [] : 'a save that had not ended';
    if (isSame) return [];
    if (had === undefined) return `the removal of ${path}`;
    return has === undefined
      ? `the file ${path}, whose name was not synced${quote(had)}`
      : describeLoss(path, had, has);
  });
  if (losses.length === 0) return null;
  const more =
    losses.length > FILES_MAX ? [`parts of ${counted(losses.length - FILES_MAX, 'more file')}`] : [];
  return [...losses.slice(0, FILES_MAX), ...more].join(' and ');
}

function describeLoss(path: string, had: Uint8Array, has: Uint8Array): string {
  const kept = commonPrefixLength(had, has);
  if (kept === had.length) return `the truncation of ${path}`;
  const lost = had.subarray(kept);
  if (kept === has.length) return `the last ${counted(lost.length, 'byte')} of ${path}${quote(lost)}`;
  return `bytes of ${path} from ${kept} on${quote(lost)}, and has ${has[kept] === 0 ? 'zeros' : 'older ones'} there`;
}

function quote(bytes: Uint8Array): string {
  const shown = bytes.subarray(0, QUOTED_BYTES_MAX);
  const isText = shown.length > 0 && shown.every((byte) => byte === 10 || (byte >= 32 && byte < 127));
  const text = String.fromCharCode(...shown).replaceAll('\n', '\\n');
  return isText ? ` (${text}${shown.length < bytes.length ? '...' : ''})` : '';
}
