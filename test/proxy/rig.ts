/** A simulated cluster with a proxy before it. */
import { SimClock } from '../../sim/env/clock.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { silentLogger } from '../../src/io/logger.ts';
import { RedisProxy } from '../../src/proxy/proxy.ts';
import type { ProxyOptions } from '../../src/proxy/proxy_options.ts';
import { ShardClient, ShardRig } from '../shards/rig.ts';

export class ProxyRig extends ShardRig {
  readonly process = new SimProcess('proxy', this.scheduler);
  readonly proxy: RedisProxy;

  constructor(shards = 1, options: Partial<ProxyOptions> = {}, nodes = 3) {
    super(nodes);
    if (shards > 1) this.operate(`SHARD SPLIT INTO ${shards}`);
    this.proxy = this.addProxy('proxy', options, this.process);
  }

  addProxy(
    host: string,
    options: Partial<ProxyOptions> = {},
    process = new SimProcess(host, this.scheduler),
  ): RedisProxy {
    return new RedisProxy({
      nodes: [{ host: 'node1', port: 9000 }],
      listen: [{ host, port: 9000 }],
      network: this.network.attach(process, host),
      clock: new SimClock(this.scheduler, process, { offsetMs: 0, driftPpm: 0 }),
      random: new SimRandom(host),
      logger: silentLogger,
      onFailure: (error) => {
        throw error;
      },
      ...options,
    });
  }

  application(host = 'proxy'): ShardClient {
    return new ShardClient(this, host);
  }

  /** Kills and restarts each node in turn. */
  restartAll(whileDown: (id: number) => void = () => {}): void {
    for (const { id } of this.machines) {
      this.kill(id);
      whileDown(id);
      this.run(500);
      this.boot(id);
      this.run(2500);
    }
  }
}
