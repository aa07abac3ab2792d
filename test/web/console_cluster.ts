/** Real nodes with consoles, and calls to those as a page makes them. */
import { request as httpRequest, type IncomingHttpHeaders } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import type { Client } from '../../src/client/client.ts';
import type { CommandParts } from '../../src/client/command_connection.ts';
import { ProcessCluster } from '../process/cluster.ts';
import { freePorts } from '../process/ports.ts';

export interface HttpAnswer {
  readonly status: number;
  readonly text: string;
  readonly headers: IncomingHttpHeaders;
}

export class ConsoleCluster {
  readonly nodes: ProcessCluster;
  readonly adminPorts: readonly number[];

  private constructor(nodes: ProcessCluster, adminPorts: readonly number[]) {
    this.nodes = nodes;
    this.adminPorts = adminPorts;
  }

  /** @param flagsOf The flags of each node, given its index and a free port. It is called just before that node starts. */
  static async start(
    count: number,
    flagsOf: (at: number, adminPort: string, directory: string) => string[],
  ): Promise<ConsoleCluster> {
    const cluster = new ConsoleCluster(await ProcessCluster.prepare([], count), await freePorts(count));
    const { nodes, adminPorts } = cluster;
    for (const [at, port] of nodes.ports.entries()) {
      nodes.options = flagsOf(at, `${adminPorts[at]}`, nodes.directory);
      nodes.start(port);
    }
    return cluster;
  }

  /** Sends the commands to one node as a pipeline. @throws Error for an error reply. */
  async run(commands: readonly CommandParts[], at = 0): Promise<void> {
    const client: Client = await this.nodes.connect(this.nodes.ports[at]);
    const replies = await Promise.all(commands.map((parts) => client.command(...parts))).finally(() =>
      client.close(),
    );
    for (const reply of replies) if (reply.type === 'error') throw new Error(reply.text);
  }

  request(path: string, options: RequestOptions = {}, body = '', at = 0): Promise<HttpAnswer> {
    const send = options.ca === undefined ? httpRequest : httpsRequest;
    return new Promise((resolve, reject) => {
      send(
        { host: '127.0.0.1', port: this.adminPorts[at], path, agent: false, ...options },
        async (response) => {
          const text = Buffer.concat(await response.toArray()).toString();
          resolve({ status: response.statusCode ?? 0, text: text.trim(), headers: response.headers });
        },
      )
        .on('error', reject)
        .end(body);
    });
  }

  post(name: string, fields: object = {}, options: RequestOptions = {}, at = 0): Promise<HttpAnswer> {
    const headers = { 'content-type': 'application/json', ...options.headers };
    return this.request(
      `/console/api/${name}`,
      { method: 'POST', ...options, headers },
      JSON.stringify(fields),
      at,
    );
  }

  /** @throws Error unless the call succeeds. */
  async call<Value>(name: string, fields: object = {}, options: RequestOptions = {}): Promise<Value> {
    const { status, text } = await this.post(name, fields, options);
    if (status !== 200) throw new Error(`${status} ${text}`);
    return JSON.parse(text) as Value;
  }
}
