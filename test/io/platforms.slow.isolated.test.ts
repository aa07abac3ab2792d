/** Covers platforms that the tests do not run on, by faking their behaviour at the lowest reachable level. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { withSlashes } from '../../src/io/node/local_path.ts';
import { canMap } from '../../src/io/node/mmap.ts';
import { LOADER } from '../loader.ts';
import { makeRoot } from './node_harness.ts';

const STORE = fileURLToPath(new URL('as_windows_store.ts', import.meta.url));

let root: string;
let cleanup: () => void;

beforeEach(() => {
  ({ root, cleanup } = makeRoot());
  vi.resetModules();
});

afterEach(() => {
  vi.doUnmock('../../src/io/node/koffi.ts');
  cleanup();
});

describe.skipIf(!canMap())('an engine that rejects external memory', () => {
  const readsPlainly = async (): Promise<void> => {
    const { NodeDisk } = await import('../../src/io/node/disk.ts');
    writeFileSync(`${root}/table`, 'bytes');
    const file = new NodeDisk({ reads: 'auto' }).open(`${root}/table`, 'random');
    expect(file.mapped).toBeNull();
    expect(Buffer.from(file.view(1, 3)).toString()).toBe('yte');
    file.close();
  };

  it('falls back to pread on Electron, where mapping would kill the process', async () => {
    const view = vi.fn();
    vi.doMock('../../src/io/node/koffi.ts', async (original) => {
      const { loadKoffi } = await original<typeof import('../../src/io/node/koffi.ts')>();
      return { loadKoffi: () => ({ ...loadKoffi(), view }) };
    });
    Object.defineProperty(process.versions, 'electron', { value: '33.0.0', configurable: true });
    try {
      await readsPlainly();
    } finally {
      Reflect.deleteProperty(process.versions, 'electron');
    }
    expect(view).not.toHaveBeenCalled();
  });

  it('falls back to pread and unmaps the file if the first mapping is rejected', async () => {
    const view = vi.fn(() => {
      throw new Error('External buffers are not allowed');
    });
    vi.doMock('../../src/io/node/koffi.ts', async (original) => {
      const { loadKoffi } = await original<typeof import('../../src/io/node/koffi.ts')>();
      return { loadKoffi: () => ({ ...loadKoffi(), view }) };
    });
    await readsPlainly();
    expect(view).toHaveBeenCalledOnce();
    if (process.platform === 'linux') {
      expect(readFileSync('/proc/self/maps', 'utf8')).not.toContain(`${root}/table`);
    }
  });
});

describe('Windows', () => {
  it.skipIf(process.platform === 'win32')(
    'lets an embedded store write, merge, be copied and be reopened, by one opener at a time',
    () => {
      const { stdout, stderr } = spawnSync(process.execPath, ['--import', LOADER, STORE, root], {
        encoding: 'utf8',
      });
      expect(stdout + stderr).toBe('done');
    },
    60_000,
  );

  it('converts backslashes in paths to slashes, unlike other systems', () => {
    expect(withSlashes('C:\\data\\store', '\\')).toBe('C:/data/store');
    expect(withSlashes('\\\\server\\share\\store', '\\')).toBe('//server/share/store');
    expect(withSlashes('/data/a\\b', '/')).toBe('/data/a\\b');
  });
});
