import { onTestFinished, vi } from 'vitest';
import { OverlayDisk } from '../../../sim/lab/overlay_disk.ts';
import { played } from './programs.ts';

/** Runs a program that has used its disk, and then prints the name of each fault that it wants for it. */
export function playedWithDisk(app: string, leftBytes: number) {
  const made = vi.spyOn(OverlayDisk.prototype, 'make');
  onTestFinished(() => made.mockRestore());
  return played({
    processes: { app },
    async disturb({ printed, cutPower }) {
      for (;;) {
        const { text, host } = await printed(/^(fill|failSync|heal|cutPower)$/);
        const disk = made.mock.contexts[0] as OverlayDisk;
        if (text === 'fill') disk.fill(leftBytes);
        else if (text === 'failSync') disk.failSync({ seen: 'at-crash' });
        else if (text === 'heal') disk.heal();
        else cutPower(host, 1);
      }
    },
  });
}
