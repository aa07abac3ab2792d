/** Drivers beside a client that uses none, under the general faults. Their typed calls join the world's linearizable history. */
import { RequestSource } from '../clients/workload.ts';
import { type Profile, quietWorld, thinned } from '../profiles/profile.ts';
import { Drivers } from './drivers.ts';
import { HistoryCaller } from './history_caller.ts';

const DRIVER_COUNT = 2;
const HARSH_PERMILLE = 400;

export const DRIVERS: Profile = {
  name: 'drivers',
  permille: 300,
  stormMs: 8000,
  options(general, random) {
    const isHarsh = random.chance(HARSH_PERMILLE);
    const { timing, tuning, surroundings } = isHarsh ? general : quietWorld(general);
    return {
      ...general,
      clients: 1,
      watchers: Math.min(general.watchers, 1),
      profileClients: DRIVER_COUNT,
      timing,
      tuning,
      surroundings: { ...surroundings, ownership: general.surroundings.ownership },
      faults: isHarsh ? general.faults : thinned(general.faults, random),
      damage: 'recoverable',
      // Increments and appends show a repeated write. The callers send no scans, expiring values or JSON paths.
      workload: {
        ...general.workload,
        setPermille: 250,
        deletePermille: 50,
        incrementPermille: 250,
        appendPermille: 80,
        scanPermille: 0,
        ttlPermille: 0,
        jsonPermille: 0,
      },
    };
  },
  start(world) {
    const { clients, profileClients = 0, workload } = world.options;
    return new Drivers(world, clients + 1, profileClients, (driver, client) => {
      const source = new RequestSource(client, workload, driver.random.fork('requests'));
      const thinkMsMax = driver.random.pick([30, 200]);
      for (let count = driver.random.between(1, 3); count > 0; count--) {
        const caller = new HistoryCaller(driver, client, source);
        driver.loop(thinkMsMax, (next) => caller.step(next));
      }
    });
  },
};
