/** Runs the commands of the units in deploy/systemd in a `Lab`, and has systemd check the files. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { basename } from 'node:path';
import { parseEnv } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { PROGRAM } from '../loader.ts';
import { asUser, deployFile, documented, expectProxyWorks, labOfTest, until } from './files.ts';
import { HAS_LAB, type Lab, LEFT_OUT, type Mount, type Program, type Running } from './lab.ts';

const UNITS = [
  'envelopedb.service',
  'envelopedb-backup.service',
  'envelopedb-backup.timer',
  'envelopedb-proxy.service',
  'envelopedb-history.service',
  'envelopedb-changes@.service',
];
const DAY_SECONDS = 86_400;

/**
 * Returns one program for each `ExecStart`. As under `ProtectSystem=strict`, it can write only to its state directory and
 * /tmp.
 */
function programsOf(lab: Lab, unit: string, machine: string): Program[] {
  const text = deployFile(`systemd/${unit}`).replaceAll('\\\n', ' ').replaceAll('%i', 'warehouse');
  const values = (name: string) =>
    [...text.matchAll(new RegExp(`^${name}=(.*)$`, 'gm'))].map(([, value]) => value);
  const mounts: Mount[] = [
    { source: lab.makeDirectory(`${machine}/tmp`), target: '/tmp', access: 'rw' },
    ...values('StateDirectory').map(
      (state): Mount => ({
        source: lab.makeDirectory(`${machine}/${state}`),
        target: `/var/lib/${state}`,
        access: 'rw',
      }),
    ),
    { source: lab.makeDirectory(`${machine}/etc`), target: '/etc/envelopedb', access: 'ro' },
  ];
  const files = values('EnvironmentFile')
    .map((path) => `${lab.makeDirectory(`${machine}/etc`)}/${basename(path)}`)
    .filter((path) => existsSync(path));
  const environment = Object.assign({}, ...files.map((path) => parseEnv(readFileSync(path, 'utf8'))));
  const expand = (line: string): string =>
    line.replace(/ \$\{?([A-Z]+)\}?/g, (_all, name) => ` ${environment[name]}`).replace(/([$%])\1/g, '$1');
  return values('ExecStart').map((line) => ({
    command: [...expand(line).matchAll(/'([^']*)'|\S+/g)].map(([word, inner]) => inner ?? word),
    environment,
    mounts,
    directory: values('WorkingDirectory')[0] ?? '/',
  }));
}

/** A standby of one machine. */
async function startStandby(lab: Lab, certificates: readonly string[]): Promise<Running> {
  const [machine, host] = ['standby.example', await lab.addHost()];
  const etc = lab.makeDirectory(`${machine}/etc`);
  lab.setName(machine, host.address);
  await lab.shell(host, `cp ${certificates.join(' ')} deploy/systemd/standby.env ${machine}/etc`);
  const settings = deployFile('systemd/envelopedb.toml')
    .replace(/^host = .*/m, `host = "${machine}"`)
    .replace(/^peers = .*/m, `peers = ["${machine}:9001"]`);
  writeFileSync(`${etc}/envelopedb.toml`, settings);
  return lab.start(host, programsOf(lab, UNITS[0], machine)[0]);
}

it.skipIf(!HAS_LAB)(
  `the units form a cluster, keep two weeks of backups, and follow it${LEFT_OUT}`,
  async () => {
    const lab = labOfTest();
    const machines = ['db1.example', 'db2.example', 'db3.example'];
    const hosts = await Promise.all(machines.map(() => lab.addHost()));
    await lab.shell(hosts[0], documented('systemd', 'certificates.sh'));
    const files = documented('systemd', 'tls/node.key').match(/tls\/\S+/g) ?? [];
    const nodes = [];
    for (const [at, machine] of machines.entries()) {
      const etc = lab.makeDirectory(`${machine}/etc`);
      await lab.shell(hosts[at], `cp ${files.join(' ')} ${machine}/etc`);
      const settings = deployFile('systemd/envelopedb.toml').replace(/^host = .*/m, `host = "${machine}"`);
      writeFileSync(`${etc}/envelopedb.toml`, settings);
      nodes.push(lab.start(hosts[at], programsOf(lab, UNITS[0], machine)[0]));
    }
    for (const node of nodes) await until(() => expect(node.output()).toContain('discovery-waiting'));
    for (const [at, machine] of machines.entries()) lab.setName(machine, hosts[at].address);
    await lab.shell(hosts[0], documented('systemd', 'member found'));
    await until(() =>
      lab.shell(hosts[0], `echo SET key value | envelopedb cli db2.example:9001 ${asUser('admin')}`),
    );
    await until(() => lab.shell(hosts[0], documented('systemd', 'users.txt')));
    expect(await lab.shell(hosts[0], documented('systemd', 'can-stop'))).toContain('may be stopped');

    const application = await lab.addHost();
    lab.makeDirectory('application/etc');
    await lab.shell(
      application,
      `cp ${documented('systemd', 'proxy.toml')
        .match(/\S+\.(toml|crt|key)/g)
        ?.join(' ')} application/etc`,
    );
    const proxy = lab.start(application, programsOf(lab, UNITS[3], 'application')[0]);
    await expectProxyWorks(lab, application, 'db1.example:9001');
    expect(await proxy.stop()).toBe(0);

    const backups = lab.makeDirectory(`${machines[0]}/envelopedb-backups`);
    for (const [name, days] of [
      ['backup-old.tar.gz', 15],
      ['backup-recent.tar.gz', 13],
      ['next.tar.gz', 1],
    ] as const) {
      const seconds = Date.now() / 1000 - days * DAY_SECONDS;
      writeFileSync(`${backups}/${name}`, '');
      utimesSync(`${backups}/${name}`, seconds, seconds);
    }
    for (const program of programsOf(lab, UNITS[1], machines[0])) await lab.run(hosts[0], program);
    const names = readdirSync(backups).sort();
    expect(names).toEqual([expect.stringMatching(/^backup-\d{8}T\d{6}Z\.tar\.gz$/), 'backup-recent.tar.gz']);
    expect(await lab.shell(hosts[0], `envelopedb verify ${backups}/${names[0]}`)).toContain(
      'every checksum holds',
    );

    await lab.shell(hosts[0], `openssl rand -hex 32 > ${machines[0]}/etc/history.key`);
    await lab.shell(hosts[0], `echo ADDRESS=/tmp/history > ${machines[0]}/etc/history.env`);
    await lab.shell(hosts[0], `cp deploy/systemd/changes.env ${machines[0]}/etc/changes-warehouse.env`);
    const [history] = programsOf(lab, UNITS[4], machines[0]);
    const followers = [history, ...programsOf(lab, UNITS[5], machines[0])].map((one) =>
      lab.start(hosts[0], one),
    );
    followers.push(await startStandby(lab, files));
    await until(() => expect(followers[0].output()).toContain('a base is complete'));
    const cli = (words: string) =>
      lab.shell(hosts[0], `envelopedb cli db2.example:9001 ${asUser('admin')} ${words}`);
    const events = `${lab.directory}/${machines[0]}/envelopedb-changes/warehouse/changes.jsonl`;
    await until(() => expect(readFileSync(events, 'utf8')).toContain('proxied'));
    await until(async () =>
      expect((await cli('INFO replication')).match(/name=[^,]+(?=,silent=0,lag_ms=\d)/g)?.sort()).toEqual([
        'name=standby.example:9001',
        'name=warehouse',
      ]),
    );

    const undo = documented('systemd', 'envelopedb undo').replace('14:05', new Date().toISOString());
    await cli('DEL key');
    const asRoot = lab.inDirectory(['sh', '-ec', undo]);
    await lab.run(hosts[0], { ...asRoot, mounts: [...(history.mounts ?? []), ...(asRoot.mounts ?? [])] });
    expect(await cli('GET key')).toBe('value\n');
    expect(await Promise.all(followers.map((one) => one.stop()))).toEqual([0, 0, 0]);
    expect(await Promise.all(nodes.map((node) => node.stop()))).toEqual([0, 0, 0]);
    expect(lab.log).not.toContain('unprotected');
  },
  300_000,
);

it.each([
  ['envelopedb.service', 'server'],
  ['envelopedb-proxy.service', 'proxy'],
])('%s is started again for as long as its port is busy', async (unit, command) => {
  const holder = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void holder.close());
  await once(holder, 'listening');
  const { port } = holder.address() as AddressInfo;
  const { status, stderr } = spawnSync(process.execPath, [...PROGRAM, command, '--port', `${port}`], {
    cwd: labOfTest().makeDirectory('busy'),
    env: { ENVELOPEDB_NODES: `127.0.0.1:${port}` },
    encoding: 'utf8',
  });
  expect([status, stderr]).toEqual([1, expect.stringContaining('in use')]);
  const [general, service] = deployFile(`systemd/${unit}`).split('[Service]');
  expect(general).toMatch(/^StartLimitIntervalSec=0$/m);
  expect(/^RestartPreventExitStatus=(.*)/m.exec(service)?.[1].split(' ')).not.toContain(`${status}`);
});

const hasSystemd = spawnSync('systemd-analyze', ['--version']).status === 0;

it.skipIf(!hasSystemd)(
  `systemd accepts the units${hasSystemd ? '' : ' (left out: needs systemd-analyze)'}`,
  () => {
    const directory = labOfTest().makeDirectory('units');
    // systemd-analyze looks for the program, which is not installed.
    for (const unit of UNITS)
      writeFileSync(
        `${directory}/${unit}`,
        deployFile(`systemd/${unit}`).replace('ExecStart=envelopedb', 'ExecStart=true'),
      );
    const paths = UNITS.map((unit) => `${directory}/${unit}`);
    const { status, stderr } = spawnSync('systemd-analyze', ['verify', ...paths], { encoding: 'utf8' });
    // systemd-analyze also reports on the machine's own units.
    expect([status, stderr.split('\n').filter((line) => line.includes('envelopedb'))]).toEqual([0, []]);
  },
);
