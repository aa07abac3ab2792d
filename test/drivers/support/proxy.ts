/**
 * Stands between a driver and every node of a cluster, to watch requests and to break connections. It puts its own ports
 * into the shard map, because a driver would otherwise dial the nodes directly. With a second set of ports it plays two
 * regions (`regions.ts`).
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { toJson } from '@bufbuild/protobuf';
import { slotOf } from '../../../src/codec/slots.ts';
import { ErrorCode, type Request, RequestSchema, type ShardMap } from '../../../src/wire/envelopedb_pb.ts';
import { FrameReader, PREAMBLE, RESPONSE_BYTES_MAX } from '../../../src/wire/frame_reader.ts';
import { decodeRequest, decodeResponse, encodeRequest, encodeResponse } from '../../../src/wire/messages.ts';
import { Regions } from './regions.ts';

export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

/** A driver's connection, and the proxy's own to the node. */
interface Link {
  readonly driver: Socket;
  readonly node: Socket;
  readonly region: number;
  /** The ids of the requests that carried `Once`. */
  readonly writes: Set<number>;
  nodeId: number;
  isMuted: boolean;
}

const HOST = '127.0.0.1';

export class ClusterProxy {
  /** In each region, the proxy's port for each node's port. */
  readonly #ports: Map<number, number>[] = [];
  #regions: Regions | null = null;
  #strays = 0;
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
    await proxy.#listen(nodePorts, certificate);
    return proxy;
  }

  static async startWithRegions(
    nodePorts: readonly number[],
    certificate?: Certificate,
  ): Promise<ClusterProxy> {
    const proxy = await ClusterProxy.start(nodePorts, certificate);
    await proxy.#listen(nodePorts, certificate);
    proxy.#regions = new Regions(
      proxy.#ports.map((ports) => [...ports.values()].map((port) => `${HOST}:${port}`)),
    );
    return proxy;
  }

  async #listen(nodePorts: readonly number[], certificate?: Certificate): Promise<void> {
    const ports = new Map<number, number>();
    const region = this.#ports.push(ports) - 1;
    for (const port of nodePorts) {
      const accept = (driver: Socket): void => this.#accept(driver, port, region);
      const server = certificate === undefined ? createServer(accept) : createTlsServer(certificate, accept);
      await once(server.listen(0, HOST), 'listening');
      this.#servers.push(server);
      ports.set(port, (server.address() as AddressInfo).port);
    }
  }

  get ports(): number[] {
    return [...this.#ports[0].values()];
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
      case 'strays':
        return this.#strays;
      case 'greetings':
        return this.#regions?.greetings;
      default:
        if (this.#regions?.act(action) !== true) throw new Error(`the proxy has no action '${action}'`);
        for (const link of this.#links) this.#review(link);
        return null;
    }
  }

  stop(): void {
    this.act('down');
    for (const server of this.#servers) server.close();
  }

  #accept(driver: Socket, port: number, region: number): void {
    if (this.#isDown || this.#regions?.isDown(region)) {
      driver.destroy();
      return;
    }
    const link: Link = {
      driver,
      node: connect(port, HOST),
      region,
      writes: new Set(),
      nodeId: 0,
      isMuted: false,
    };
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
    if (!['hello', 'ping'].includes(`${request.body.case}`) && this.#regions?.serves(link.region) === false)
      this.#strays++;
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
    if (body.case === 'welcome') {
      link.nodeId = body.value.nodeId;
      this.#regions?.onGreeting(link.region);
      this.#review(link);
      if (link.isMuted) return;
    }
    const map =
      body.case === 'welcome' ? body.value.shardMap : body.case === 'shardMap' ? body.value : undefined;
    this.#map = map ?? this.#map;
    for (const node of map?.nodes ?? []) node.port = this.#ports[link.region].get(node.port) ?? node.port;
    if (map !== undefined && this.#regions !== null) map.lineage = this.#regions.lineageOf(link.region);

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

  /** Ends a connection to a region that is down or has retired. */
  #review(link: Link): void {
    const message = this.#regions?.farewellOf(link.region) ?? null;
    if (this.#regions?.isDown(link.region)) this.#cut(link);
    else if (message !== null && !link.isMuted) {
      const value = { code: ErrorCode.UNAVAILABLE, message, retryable: true };
      link.driver.write(encodeResponse({ body: { case: 'error', value } }));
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
