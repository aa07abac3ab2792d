import { describe, expect, it } from 'vitest';
import { Progress } from '../../src/cli/progress.ts';

function shown(isTTY: boolean): {
  readonly written: string[];
  readonly progress: Progress;
  at: (ms: number) => void;
} {
  const written: string[] = [];
  let nowMs = 1000;
  const output = {
    isTTY,
    columns: 80,
    write: (text: string) => written.push(text),
    cursorTo() {},
    clearLine() {},
  };
  const progress = new Progress(output as unknown as NodeJS.WriteStream, () => nowMs);
  const at = (ms: number): void => {
    nowMs = 1000 + ms;
  };
  return { written, progress, at };
}

const MIB = 1024 * 1024;

describe('progress', () => {
  it('is a bar on a terminal, redrawn at most ten times a second and erased at the end', () => {
    const { written, progress, at } = shown(true);
    for (let ms = 0; ms <= 1000; ms += 10) {
      at(ms);
      progress.show('copying', ms * MIB, 2000 * MIB);
    }
    expect(written).toHaveLength(10);
    expect(written.at(-1)).toBe('copying [############............] 50%, 1000MiB of 1.95GiB, 1s left');
    progress.end();
    expect(written.at(-1)).toBe('\r\x1b[K');
    progress.end();
    expect(written).toHaveLength(11);
  });

  it('prints an occasional line when the output is not a terminal, and nothing for quick work', () => {
    const { written, progress, at } = shown(false);
    for (let ms = 0; ms <= 12_000; ms += 100) {
      at(ms);
      progress.show('checking', ms, 20_000);
    }
    progress.end();
    expect(written).toEqual(['checking: 25%, 4.88KiB of 19.5KiB\n', 'checking: 50%, 9.77KiB of 19.5KiB\n']);
    at(20_000);
    progress.show('copying', 1, 10);
    expect(written).toHaveLength(2);
  });

  it('starts over when its label changes, and shows 0 of 0 bytes as complete', () => {
    const { written, progress, at } = shown(true);
    progress.show('copying', 0, 10);
    at(5000);
    progress.show('checking', 0, 0);
    at(5200);
    progress.show('checking', 0, 0);
    expect(written).toEqual(['checking [########################] 100%, 0B of 0B, 0ms left']);
  });
});
