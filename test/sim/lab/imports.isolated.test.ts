/** What the packages of an application need from its process, and what a lab can do about the rest. */
import { utimesSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Lab } from '../../../sim/lab/lab.ts';
import { settingsOf } from '../../../sim/lab/settings.ts';
import { played, program, written } from './programs.ts';

/** Returns the output, which must be the same in two runs. */
async function repeated(app: string): Promise<string[]> {
  const [first, again] = [await played({ processes: { app } }), await played({ processes: { app } })];
  expect(first.failure).toBeNull();
  expect(again).toEqual(first);
  return first.stdout;
}

describe('a seed repeats', () => {
  it('the keys, signatures and paddings of node:crypto, which Node accepts', async () => {
    const lines = await repeated(
      program(`import c from 'node:crypto'; import { promisify } from 'node:util';
      const [data, padding] = [Buffer.from('data'), c.constants.RSA_PKCS1_PSS_PADDING];
      const signs = (hash, { privateKey, publicKey }, options) => {
        const signatures = [c.sign(hash, data, { key: privateKey, ...options })];
        for (const signer of hash ? [c.createSign(hash), new c.Sign(hash)] : []) signatures.push(signer.end(data).sign({ key: privateKey, ...options }));
        for (const one of signatures) console.log(c.verify(hash, data, { key: publicKey, ...options }, one), one.toString('hex'));
      };
      for (const namedCurve of ['P-256', 'secp384r1', 'P-521', 'secp256k1'])
        for (const hash of ['sha256', 'sha512'])
          for (const dsaEncoding of ['der', 'ieee-p1363']) signs(hash, c.generateKeyPairSync('ec', { namedCurve }), { dsaEncoding });
      for (const type of ['ed25519', 'ed448']) signs(null, await promisify(c.generateKeyPair)(type));
      const rsa = c.generateKeyPairSync('rsa', { modulusLength: 1025, privateKeyEncoding: { type: 'pkcs8', format: 'pem' } });
      for (const options of [{}, { padding }, { padding, saltLength: -1 }, { padding, saltLength: 0 }]) signs('RSA-SHA256', rsa, options);
      const hidden = c.publicEncrypt(rsa.publicKey, data);
      console.log(c.privateDecrypt(rsa.privateKey, hidden).equals(data), hidden.toString('hex'), c.generateKeySync('aes', { length: 128 }).export())`),
    );
    expect(lines.map((line) => line.split(' ')[0])).toEqual(Array(63).fill('true'));
  });

  it('the secret that both sides of a key exchange compute', async () => {
    const lines = await repeated(
      program(`import c from 'node:crypto';
      const prime = c.getDiffieHellman('modp14').getPrime('hex');
      for (const make of [() => c.createECDH('secp521r1'), () => new c.ECDH('prime256v1'), () => c.DiffieHellmanGroup('modp15'), () => new c.DiffieHellman(prime, 'hex')]) {
        const [one, other] = [make(), make()];
        const keys = [one.generateKeys('hex'), other.generateKeys('hex')];
        const secret = one.computeSecret(keys[1], 'hex', 'hex');
        console.log(keys[0] !== keys[1] && secret === other.computeSecret(keys[0], 'hex', 'hex'), secret);
      }`),
    );
    expect(lines.map((line) => line.split(' ')[0])).toEqual(Array(4).fill('true'));
  });

  it('the keys and signatures of crypto.subtle', async () => {
    const lines = await repeated(
      program(`const [{ subtle }, data] = [crypto, Buffer.from('data')];
      const rsa = { modulusLength: 1024, publicExponent: Uint8Array.of(1, 0, 1), saltLength: 20, label: data };
      for (const name of ['HMAC', 'ECDSA', 'RSA-PSS']) {
        const how = { name, hash: 'SHA-256', namedCurve: 'P-384', ...rsa };
        const key = await subtle.generateKey(how, false, ['sign', 'verify']);
        const signature = await subtle.sign(how, key.privateKey ?? key, data);
        console.log(await subtle.verify(how, key.publicKey ?? key, signature, data), Buffer.from(signature));
      }
      const how = { name: 'RSA-OAEP', hash: 'SHA-256', ...rsa };
      const { publicKey, privateKey } = await subtle.generateKey(how, false, ['wrapKey', 'decrypt']);
      const key = await subtle.generateKey({ name: 'AES-GCM', length: 256 }, true, ['encrypt']);
      const wrapped = await subtle.wrapKey('raw', key, publicKey, how);
      const [found, wanted] = [await subtle.decrypt(how, privateKey, wrapped), await subtle.exportKey('raw', key)];
      console.log(Buffer.from(found).equals(Buffer.from(wanted)), Buffer.from(wrapped))`),
    );
    expect(lines.map((line) => line.split(' ')[0])).toEqual(Array(4).fill('true'));
  });

  it('the times that Node puts into objects, and Temporal.Now', async () => {
    const [line] = await repeated(
      program(`import { createHistogram, eventLoopUtilization } from 'node:perf_hooks';
      const deltas = createHistogram(); deltas.recordDelta(); await new Promise((done) => setTimeout(done, 5)); deltas.recordDelta();
      const year = globalThis.Temporal?.Now.plainDateISO('UTC').year ?? 2024;
      console.log(year, new File([], 'a').lastModified, new Event('a').timeStamp, new PerformanceMark('a').startTime, deltas.max,
        eventLoopUtilization().active, String(globalThis.Temporal?.Now.instant()))`),
    );
    expect(line).toMatch(/^2024 17040672/);
  });

  it('the time at which a real file was last read', async () => {
    const app = written({
      'main.cjs':
        "const fs = require('fs'), at = __dirname + '/data'; console.log(fs.statSync(at).atimeMs); fs.readFileSync(at)",
      data: 'a',
    });
    utimesSync(join(dirname(app), 'data'), 1, 2);
    expect(await repeated(app)).toEqual(['2000']);
  });

  it("its output, whatever the simulator's terminal", async () => {
    vi.stubEnv('FORCE_COLOR', '1');
    onTestFinished(() => void vi.unstubAllEnvs());
    const app = program(`import { styleText } from 'node:util';
      console.log(styleText('red', 'a').length, styleText('red', 'a', { validateStream: false }).length)`);
    expect(await repeated(app)).toEqual(['1 11']);
  });

  if ('sessionStorage' in globalThis)
    it('the web storage, which starts empty', async () => {
      const app = program(`const storage = sessionStorage; console.log(storage.getItem('a'), storage.length);
      storage.setItem('a', 1); storage.b = 2; storage.removeItem('c'); console.log(storage.a, storage.getItem('b'), storage.key(1))`);
      expect(await repeated(app)).toEqual(['null 0', '1 2 b']);
    });
});

it("the default agent of Node's inner module is the simulated one", async () => {
  const app = program(`import inner from '_http_agent'; import http from 'node:http';
    console.log(inner.globalAgent === http.globalAgent, inner.Agent === http.Agent)`);
  expect(await repeated(app)).toEqual(['true true']);
});

describe('a worker thread', () => {
  it('dies with its process', async () => {
    const app = written({
      'main.mjs': "import { Worker } from 'worker_threads'; new Worker(new URL('tick.mjs', import.meta.url))",
      'tick.mjs': "let count = 0; setInterval(() => console.log('tick', ++count), 1000)",
    });
    const { stdout } = await played({
      processes: { app },
      disturb: async ({ printed, crash }) => crash((await printed('tick 2')).host),
    });
    expect(stdout.slice(0, 5)).toEqual(['tick 1', 'tick 2', 'tick 1', 'tick 2', 'tick 3']);
  });

  it('does not hide why its process has failed, if it cannot flush at the exit', async () => {
    const app =
      program(`import { Worker } from 'worker_threads'; new Worker('setInterval(() => {}, 500)', { eval: true });
      process.on('exit', () => { throw new Error(Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000)) });
      throw new Error('no settings')`);
    expect((await played({ processes: { app } })).failure?.message).toMatch(/^app1: Error: no settings/);
  });

  it('cannot block until its parent acts', async () => {
    const app = program(`import { Worker } from 'worker_threads';
      new Worker('Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)', { eval: true })`);
    expect((await played({ processes: { app } })).failure?.message).toMatch(
      /calls Atomics.wait for its parent/,
    );
  });
});

describe('a package', () => {
  it('can hide an import in `new Function`, register hooks, and make a resolver', async () => {
    const app = written({
      'main.cjs': `require('module').register('./missing.mjs');
        new Function('name', 'return import(name)')('./other.mjs')`,
      'other.mjs': `import { Resolver } from 'dns/promises'; const resolver = new Resolver();
        console.log(process.env.HOSTNAME, (await resolver.resolve4('app')).length, await resolver.resolve6('app').catch((error) => error.code))`,
    });
    expect(await repeated(app)).toEqual(['app1 1 ENODATA']);
  });
});

describe('`modules`', () => {
  const FILES = {
    'main.mjs': "import { run } from 'tool'; console.log(run())",
    'node_modules/tool/index.js': "exports.run = require('inner')",
    'node_modules/inner/index.js': "module.exports = () => require('node:child_process').execSync('true')",
    'tool.mjs': "import real from 'tool'; export const run = () => 'around a ' + typeof real.run",
    'shell.cjs': "exports.execSync = () => 'no shell'",
    'inner.cjs': "module.exports = () => 'by path'",
  };

  it('is the way forward from a call that is not simulated, for the import that led there', async () => {
    const { failure } = await played({ processes: { app: written(FILES) } });
    expect(failure?.message).toMatch(
      /package inner calls child_process.execSync, .* The import of 'tool' in \S*main.mjs led there.\n.*`processes`.*`modules: \{ 'tool':/,
    );
  });

  it('is the way forward from a native addon', async () => {
    const app = written({
      'main.mjs': "import 'native'",
      'node_modules/native/index.js':
        "try { require('./addon.node') } catch { throw new Error('reinstall') }",
      'node_modules/native/addon.node': '',
    });
    expect((await played({ processes: { app } })).failure?.message).toMatch(
      /reinstall.*native addon of the package native.*import of 'native' in \S*main.mjs.*modules: \{ 'native':/s,
    );
  });

  it('replaces a package, a built-in module or a file, each for one process', async () => {
    const file = written(FILES);
    const at = (name: string): string => join(dirname(file), name);
    const { stdout, failure } = await played({
      processes: {
        a: { file, modules: { tool: at('tool.mjs') } },
        b: { file, modules: { child_process: at('shell.cjs') } },
        c: { file, modules: { [at('node_modules/inner/index.js')]: at('inner.cjs') } },
      },
    });
    expect([failure, ...stdout.sort()]).toEqual([null, 'around a function', 'by path', 'no shell']);
  });

  it.each([
    [['tool'], /processes.app.modules takes an object with paths/],
    [{ tool: {} }, /processes.app.modules takes an object with paths/],
    [{ tool: 'missing.mjs' }, /processes.app.modules: there is no file .*missing.mjs/],
    [{ './missing.mjs': import.meta.url }, /processes.app.modules: there is no file .*missing.mjs/],
  ])('refuses %j', (modules, message) => {
    const lab = { processes: { app: { file: import.meta.url, modules } }, check() {} };
    expect(() => settingsOf(lab as Lab)).toThrow(message);
  });
});

describe('TypeScript', () => {
  it('gets advice for enums and parameter properties', async () => {
    const app = written({
      'main.mts':
        'enum Size { Large = 3 } class Box { constructor(readonly size: Size) {} } console.log(new Box(Size.Large).size)',
    });
    const { failure } = await played({ processes: { app } });
    expect(failure?.message).toMatch(/main.mts.*compile it first/s);
  });

  it('gets advice for decorators', async () => {
    const app = written({ 'main.mts': '@sealed class Box {}' });
    expect((await played({ processes: { app } })).failure?.message).toMatch(/main.mts.*compile it first/s);
  });
});
