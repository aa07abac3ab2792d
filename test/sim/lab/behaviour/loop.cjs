// Timers, the order of callbacks, and the ends of a process.
const { AsyncLocalStorage } = require('node:async_hooks');
const crypto = require('node:crypto');
const fs = require('node:fs');
const timers = require('node:timers/promises');
const { promisify } = require('node:util');
const zlib = require('node:zlib');

const { log } = console;

function queueAll(name) {
  Promise.resolve().then(() => {
    log(name, 'promise');
    process.nextTick(log, name, 'tick after promise');
  });
  queueMicrotask(() => log(name, 'microtask'));
  process.nextTick(log, name, 'tick');
}

function fail(message) {
  throw new Error(message);
}

module.exports = {
  'ticks and promises run between any two callbacks'() {
    queueAll('start');
    setTimeout(() => {
      queueAll('timer');

      setImmediate(queueAll, 'first immediate');
      setImmediate(queueAll, 'second immediate');
    });
  },
  'odd delays count as one millisecond'() {
    for (const ms of [1, 0, -5, Number.NaN, undefined, '1', 1.9]) setTimeout(log, ms, ms);
  },
  'a cleared timer never fires'() {
    clearTimeout(Number(setTimeout(log, 1, 'by number')));
    clearImmediate(setImmediate(log, 'immediate'));
    clearTimeout(undefined);
    setTimeout(log, 1, 'refreshed').close().refresh();
    let count = 0;
    setInterval(function () {
      log(++count);
      if (count === 3) clearInterval(this);
    });
  },
  'a timer that has fired can be refreshed'() {
    let count = 0;
    const timer = setTimeout(() => {
      log(++count);
      if (count < 3) setImmediate(() => timer.refresh());
    });
  },
  'a timer without a ref does not keep the process'() {
    log(setTimeout(log, 600_000, 'late').unref().hasRef());
    setTimeout(log, 5, 'ref again').unref().ref();
    process.once('beforeExit', () => setImmediate(log, 'more work'));
    process.on('exit', (code) => log('exit', code));
    process.exitCode = 3;
  },
  async 'promises of timers resolve and abort'() {
    log(await timers.setTimeout(1, 'a'), await timers.setImmediate('b'), await promisify(setTimeout)(1, 'c'));
    await timers
      .setTimeout(600_000, 0, { signal: AbortSignal.timeout(2) })
      .catch((error) => log(error.code, error.cause.name));
    let count = 0;
    for await (const value of timers.setInterval(1, 'd')) if (++count === 3) return log(value);
  },
  async 'all clocks advance with a timer'() {
    const read = () => [
      Date.now(),
      Date.parse(new Date().toISOString()),
      performance.now(),
      Number(process.hrtime.bigint()) / 1e6,
      process.uptime() * 1000,
    ];
    const before = read();
    await timers.setTimeout(30);
    log(read().map((ms, at) => ms - before[at] > 25));
    log(
      new Date(0),
      structuredClone(new Date()) instanceof Date,
      new Date().constructor === Date,
      typeof Date(),
    );
  },
  'a storage follows its timers'() {
    const storage = new AsyncLocalStorage();
    for (const name of ['a', 'b']) storage.run(name, () => setTimeout(() => log(storage.getStore())));
    setTimeout(() => log(storage.getStore()));
  },
  'exit stops all further code'() {
    queueAll('never');
    log('before');
    try {
      process.exit(4);
    } finally {
      log('never');
    }
  },
  async 'exit ends a loop that catches all errors'() {
    for (;;) {
      try {
        await log('turn');
        process.exit();
        await timers.setTimeout(1);
      } catch {}
    }
  },
  'an exception in a tick ends the process'() {
    process.on('exit', log);
    process.nextTick(fail, 'tick');
    process.nextTick(log, 'never');
  },
  'an unhandled rejection ends the process before the next callback'() {
    setImmediate(() => Promise.reject(log('rejects')));
    setImmediate(log, 'never');
  },
  'handlers take exceptions and rejections'() {
    const next = [
      () => process.nextTick(fail, 'tick'),
      () => queueMicrotask(() => fail('microtask')),
      async () => fail('promise'),
    ];
    process.on('uncaughtException', ({ message }, origin) => {
      log(message, origin);
      setTimeout(next.shift());
    });
    process.on('unhandledRejection', ({ message }) => log('rejected', message));
    setTimeout(fail, 1, 'timer');
  },
  'signal 0 tells whether a process exists'() {
    log(process.kill(process.pid, 0), process.kill(process.ppid, 0));
    try {
      process.kill(2 ** 30, 0);
    } catch ({ code, message }) {
      log(code, message);
    }
  },
  'a handler takes SIGTERM'() {
    const timer = setInterval(() => {}, 1000);
    process.on('SIGTERM', (name) => clearInterval(timer) ?? log(name));
    process.kill(process.pid);
    log('sent');
  },
  async 'work of the thread pool answers later'() {
    log((await promisify(crypto.pbkdf2)('a', 'b', 1, 4, 'sha1')).toString('hex'));
    log(Buffer.from(await crypto.subtle.digest('SHA-256', Buffer.from('a'))).toString('hex'));
    log(
      String(zlib.gunzipSync(await promisify(zlib.gzip)('packed'))),
      (await promisify(crypto.randomBytes)(5)).length,
    );
    log(
      (await fs.promises.readFile(__filename)).length,
      await fs.promises.stat('missing').catch(({ code }) => code),
    );
    for await (const text of fs.createReadStream(__filename, { end: 8, encoding: 'utf8' })) log(text);
  },
};
