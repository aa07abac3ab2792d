/**
 * Stands between a driver and every node of a cluster, to watch requests and to break connections. It puts its own ports
 * into the shard map, because a driver would otherwise dial the nodes directly.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { toJson } from '@bufbuild/protobuf';
import { slotOf } from '../../../src/codec/slots.ts';
import { type Request, RequestSchema, type ShardMap } from '../../../src/wire/envelopedb_pb.ts';
import { FrameReader, PREAMBLE, RESPONSE_BYTES_MAX } from '../../../src/wire/frame_reader.ts';
import { decodeRequest, decodeResponse, encodeRequest, encodeResponse } from '../../../src/wire/messages.ts';

export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

/** A driver's connection, and the proxy's own to the node. */
interface Link {
  readonly driver: Socket;
  readonly node: Socket;
  /** The ids of the requests that carried `Once`. */
  readonly writes: Set<number>;
  nodeId: number;
  isMuted: boolean;
}

const HOST = '127.0.0.1';

export class ClusterProxy {
  /** The proxy's port for each node's port. */
  readonly #ports = new Map<number, number>();
  readonly #servers: Server[] = [];
  readonly #links = new Set<Link>();
  #map: ShardMap | undefined;
  #requests: Request[] = [];
  #misrouted = 0;
  #isDown = false;
  #cutsAfterPage = false;
  #fateOfReplies: 'deliver' | 'cut' | 'drop' = 'deliver';

  /** With a certificate, drivers connect by TLS. The nodes must accept plain connections. */
  static async start(nodePorts: readonly number[], certificate?: Certificate): Promise<ClusterProxy> {
    const proxy = new ClusterProxy();
    for (const port of nodePorts) {
      const accept = (driver: Socket): void => proxy.#accept(driver, port);
      const server = certificate === undefined ? createServer(accept) : createTlsServer(certificate, accept);
      await once(server.listen(0, HOST), 'listening');
      proxy.#servers.push(server);
      proxy.#ports.set(port, (server.address() as AddressInfo).port);
    }
    return proxy;
  }

  get ports(): number[] {
    return [...this.#ports.values()];
  }

  /** Runs a `proxy` step of a case, and returns its result. */
  act(action: string): unknown {
    switch (action) {
      case 'loseReply':
        this.#fateOfReplies = 'cut';
        return null;
      case 'dropReplies':
        this.#fateOfReplies = 'drop';
        return null;
      case 'cutAfterPage':
        this.#cutsAfterPage = true;
        return null;
      case 'cut':
        for (const link of this.#links) this.#cut(link);
        return null;
      case 'mute':
        for (const link of this.#links) link.isMuted = true;
        return null;
      case 'down':
        this.#isDown = true;
        return this.act('cut');
      case 'heal':
        this.#isDown = false;
        this.#fateOfReplies = 'deliver';
        return null;
      case 'requests':
        return this.#requests.map((request) => toJson(RequestSchema, request));
      case 'misrouted':
        return this.#misrouted;
      case 'forget':
        this.#requests = [];
        this.#misrouted = 0;
        return null;
      case 'connections':
        return this.#links.size;
      default:
        throw new Error(`the proxy has no action '${action}'`);
    }
  }

  stop(): void {
    this.act('down');
    for (const server of this.#servers) server.close();
  }

  #accept(driver: Socket, port: number): void {
    if (this.#isDown) {
      driver.destroy();
      return;
    }
    const link: Link = { driver, node: connect(port, HOST), writes: new Set(), nodeId: 0, isMuted: false };
    this.#links.add(link);
    for (const socket of [driver, link.node]) socket.setNoDelay(true).write(PREAMBLE);
    this.#read(link, driver, link.node, (message) => this.#onRequest(link, message));
    this.#read(link, link.node, driver, (message) => this.#onResponse(link, message));
  }

  #read(link: Link, from: Socket, to: Socket, onMessage: (message: Uint8Array) => void): void {
    const reader = new FrameReader();
    from.on('data', (bytes: Buffer) => {
      reader.push(bytes);
      while (!link.isMuted && this.#links.has(link)) {
        const message = reader.next(RESPONSE_BYTES_MAX);
        if (message === null) return;
        if (typeof message === 'string') this.#cut(link);
        else onMessage(message);
      }
    });
    // The socket closes after an error.
    from.on('error', () => {});
    from.on('close', () => {
      this.#links.delete(link);
      to.end();
    });
  }

  #onRequest(link: Link, message: Uint8Array): void {
    const request = decodeRequest(message);
    if (request.body.case !== 'ping') this.#requests.push(request);
    if (request.once !== undefined) link.writes.add(request.id);
    if (request.body.case === 'operation') {
      const slot = slotOf(request.body.value.key);
      const shard = this.#map?.shards.findLast(({ firstSlot }) => firstSlot <= slot);
      if (shard?.leader !== link.nodeId) this.#misrouted++;
    }
    link.node.write(encodeRequest(request));
  }

  #onResponse(link: Link, message: Uint8Array): void {
    const response = decodeResponse(message);
    const { body } = response;
    if (body.case === 'welcome') link.nodeId = body.value.nodeId;
    const map =
      body.case === 'welcome' ? body.value.shardMap : body.case === 'shardMap' ? body.value : undefined;
    this.#map = map ?? this.#map;
    for (const node of map?.nodes ?? []) node.port = this.#ports.get(node.port) ?? node.port;

    const hasWritten = link.writes.delete(response.id) && body.case !== 'error';
    if (!hasWritten || this.#fateOfReplies === 'deliver') link.driver.write(encodeResponse(response));
    else if (this.#fateOfReplies === 'cut') {
      this.#fateOfReplies = 'deliver';
      this.#cut(link);
    }
    if (body.case === 'page' && this.#cutsAfterPage) {
      this.#cutsAfterPage = false;
      // The driver's side closes next, once it has the page.
      link.isMuted = true;
      link.node.destroy();
    }
  }

  #cut(link: Link): void {
    this.#links.delete(link);
    link.driver.destroy();
    link.node.destroy();
  }
}
