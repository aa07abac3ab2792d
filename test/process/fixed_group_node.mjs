/** Runs a node of release 1.2.0 with a second group. Arguments: the release's checkout, the data directory, the port. */
import { pathToFileURL } from 'node:url';

const [release, directory, port] = process.argv.slice(2);
const load = (path) => import(pathToFileURL(`${release}/dist/src/${path}.js`));
const { Node } = await load('index');
const { NodeClock } = await load('io/node/clock');
const { NodeDisk } = await load('io/node/disk');
const { NodeNetwork } = await load('io/node/network');
const { NodeRandom } = await load('io/node/random');

function fail(error) {
  throw error;
}

Node.open(
  {
    id: 1,
    members: [{ host: '127.0.0.1', port: Number(port) }],
    groups: [1, 2],
    directory,
    disk: new NodeDisk({ reads: 'pread' }),
    clock: new NodeClock(),
    network: new NodeNetwork(),
    random: new NodeRandom(),
    logger: { log() {} },
    onFailure: fail,
  },
  (outcome) => outcome.ok || fail(outcome.error),
);
