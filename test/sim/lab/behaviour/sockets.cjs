const { once } = require('node:events');
const net = require('node:net');
const { text } = require('node:stream/consumers');

const { log } = console;
const HOST = '127.0.0.1';

async function listening(options) {
  const server = net.createServer(options).listen(0, HOST);
  await once(server, 'listening');
  return server;
}

/** The two ends of a connection. */
async function pair(options = {}) {
  const server = await listening(options);
  const client = net.connect({ ...options, host: HOST, port: server.address().port });
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'ready')]);
  server.close();
  return [client, accepted, server];
}

function logEvents(socket) {
  for (const event of ['connect', 'ready', 'end', 'timeout', 'error', 'close'])
    socket.on(event, (value) => log(event, value?.code ?? value, value?.syscall));
  return socket.resume();
}

module.exports = {
  async 'writes and the end wait for the connection'() {
    const server = await listening({ allowHalfOpen: true });
    server.on('connection', (socket) => socket.pipe(socket) && server.close());
    const client = net.connect(server.address().port, HOST);
    log(client.readyState, client.pending, client.connecting);
    client.write('a');
    log(await text(client.end('b')), client.bytesRead, client.bytesWritten);
  },
  async 'a refused socket can connect again'() {
    const [closed, open] = [await listening(), await listening()];
    const { port } = closed.address();
    closed.close();
    open.on('connection', (socket) => socket.end() && open.close());
    const client = logEvents(net.connect(port, HOST));
    client.once('close', () => client.connect(open.address().port, HOST));
  },
  async 'a socket that is destroyed while it connects fails its writes'() {
    const server = (await listening()).unref();
    const client = net.connect(server.address().port, HOST, () => log('never'));
    client.write('a', ({ code }) => log(code));
    client.destroy();
  },
  async 'both ends know the addresses'() {
    const [client, accepted] = await pair();
    log(
      client.remoteAddress,
      accepted.remoteFamily,
      client.localPort === accepted.remotePort,
      client.remotePort === accepted.address().port,
    );
    client.end();
  },
  async 'a half-open socket still writes'() {
    const [client, accepted] = await pair({ allowHalfOpen: true });
    client.end();
    await once(accepted.resume(), 'end');
    log(accepted.readyState, client.readyState);
    accepted.end('late');
    log(await text(client));
  },
  async 'a write after the end of the peer fails'() {
    const [client, accepted] = await pair();
    accepted.end();
    await once(client.resume(), 'close');
    client.write('a', ({ code }) => log(code));
  },
  async 'a destroyed socket delivers what it has written'() {
    const [client, accepted] = await pair();
    accepted.write('last words');
    accepted.destroy();
    log(await text(client));
  },
  async 'a reset is an error'() {
    const [client, accepted] = await pair();
    logEvents(client);
    accepted.resetAndDestroy();
  },
  async 'writes to a closed peer fail'() {
    const [client, accepted] = await pair({ allowHalfOpen: true });
    accepted.destroy();
    await once(logEvents(client), 'end');
    const timer = setInterval(() => client.write('a'));
    client.on('error', () => clearInterval(timer));
  },
  async 'a timeout does not close the socket'() {
    const [client] = await pair();
    logEvents(client).setTimeout(5, () =>
      log(client.readyState, client.end().readyState, client.setTimeout(0).timeout),
    );
  },
  async 'a slow reader holds the writer back'() {
    const [client, accepted] = await pair();
    log(client.write(Buffer.alloc(20_000_000)));
    client.on('drain', () => client.end() && log('drain'));
    setTimeout(async () => log('reads') ?? log((await text(accepted)).length), 30);
  },
  async 'a server closes after its last connection'() {
    const [client, , server] = await pair();
    server.on('close', () => log('closed'));
    server.getConnections((_error, count) => log(count, server.listening, server.address()));
    server.close(({ code }) => log(code));
    client.end();
  },
  async 'a port has one server'() {
    const first = (await listening()).unref();
    const [error] = await once(net.Server().listen(first.address().port, HOST), 'error');
    log(error.code, error.syscall);
  },
  async 'sockets without a ref do not keep the process'() {
    for (const socket of await pair()) socket.unref();
    process.on('exit', log);
  },
  async 'a signal aborts a socket'() {
    const server = (await listening()).unref();
    const controller = new AbortController();
    logEvents(net.connect({ host: HOST, port: server.address().port, signal: controller.signal })).on(
      'ready',
      () => controller.abort(),
    );
  },
  async 'ticks go before promises after data'() {
    const [client, accepted] = await pair();
    client.on('data', () => {
      setTimeout(log, 0, 'timer');
      setImmediate(log, 'immediate');
      Promise.resolve('promise').then(log);
      process.nextTick(log, 'tick');
    });
    accepted.end('a');
  },
};
