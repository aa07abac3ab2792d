/**
 * The "floor" is a baseline: the cost of a replicated write without consensus, a storage engine or command parsing.
 *
 * The primary appends each client write and copies it to two followers. It replies once the write is durable on itself and
 * on one follower, which is a majority of three. Each node does one write and one sync per batch. Frames to followers and
 * replies to clients are batched per turn of the event loop.
 *
 * `main.ts follower PORT FILE` or `main.ts primary PORT FILE FOLLOWER_PORT FOLLOWER_PORT`
 */
import { connect, createServer, type Socket } from 'node:net';
import { FrameCutter, frame } from './frames.ts';
import { Journal } from './journal.ts';

const HOST = '127.0.0.1';
const OK = Buffer.from('+OK\r\n');
const [role, port, file, ...followerPorts] = process.argv.slice(2);

if (role === 'follower') follower(Number(port), String(file));
else primary(Number(port), String(file), followerPorts.map(Number));

function follower(listenPort: number, path: string): void {
  let received = 0;
  let upstream: Socket | null = null;
  const journal = new Journal(path, (upTo) => {
    const acknowledgement = Buffer.alloc(4);
    acknowledgement.writeUInt32LE(upTo);
    upstream?.write(acknowledgement);
  });
  createServer({ noDelay: true }, (socket) => {
    upstream = socket;
    const cutter = new FrameCutter();
    socket.on('data', (bytes: Buffer) => {
      cutter.push(bytes, (batch) => journal.append(batch, ++received));
      journal.flush();
    });
    socket.on('error', () => {});
  }).listen(listenPort, HOST, () => process.stdout.write('ready\n'));
}

function primary(listenPort: number, path: string, followers: number[]): void {
  /** The waiting clients of each batch, oldest batch first. The first entry is batch number `firstWaiting`. */
  let waiting: Socket[][] = [];
  let firstWaiting = 1;
  let batches = 0;
  let synced = 0;
  const copied = followers.map(() => 0);
  let gathered: Buffer[] = [];
  let askers: Socket[] = [];
  let turnIsPlanned = false;

  const answer = (): void => {
    const done = Math.min(synced, Math.max(...copied));
    let answered = 0;
    for (; firstWaiting + answered <= done; answered++)
      for (const socket of waiting[answered] ?? []) socket.write(OK);
    if (answered > 0) {
      waiting = waiting.slice(answered);
      firstWaiting += answered;
    }
  };
  const journal = new Journal(path, (upTo) => {
    synced = upTo;
    answer();
  });
  const links = followers.map((followerPort, at) => {
    const link = connect({ host: HOST, port: followerPort, noDelay: true });
    link.on('data', (bytes: Buffer) => {
      // Acknowledgements are far smaller than a TCP segment, so they arrive whole. Only the last one matters.
      copied[at] = bytes.readUInt32LE(bytes.length - 4);
      answer();
    });
    return link;
  });
  const turn = (): void => {
    turnIsPlanned = false;
    const batch = frame(Buffer.concat(gathered));
    gathered = [];
    waiting.push(askers);
    askers = [];
    batches++;
    for (const link of links) link.write(batch);
    journal.append(batch, batches);
    journal.flush();
  };
  createServer({ noDelay: true }, (socket) => {
    const cutter = new FrameCutter();
    socket.on('data', (bytes: Buffer) => {
      cutter.push(bytes, (request) => {
        gathered.push(request);
        askers.push(socket);
        if (!turnIsPlanned) setImmediate(turn);
        turnIsPlanned = true;
      });
    });
    socket.on('error', () => {});
  }).listen(listenPort, HOST, () => process.stdout.write('ready\n'));
}
