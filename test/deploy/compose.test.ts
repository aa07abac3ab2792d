/** Runs the services of deploy/compose.yaml in a `Lab`. */
import { spawnSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { asUser, deployFile, documented, inImage, labOfTest, until } from './files.ts';
import { HAS_LAB, type Lab, LEFT_OUT, type Mount, type Program, ROOT } from './lab.ts';

interface Service {
  readonly image: string;
  readonly command: string[];
  readonly environment: Record<string, string>;
  readonly secrets: string[];
  readonly volumes: string[];
  readonly tmpfs: string[];
  readonly ports: string[];
  readonly healthcheck: { readonly test: string[] };
}

const compose = parse(deployFile('compose.yaml'), { merge: true }) as {
  services: Record<string, Service>;
  secrets: Record<string, { file: string }>;
};

function programOf(lab: Lab, name: string): Program {
  const { command, environment, secrets, volumes, tmpfs } = compose.services[name];
  const mounts = [
    ...[...volumes, ...tmpfs.map((path) => `${name}-tmpfs:${path}`)].map((volume): Mount => {
      const [source, target] = volume.split(':');
      return { source: lab.makeDirectory(source), target, access: 'rw' };
    }),
    ...secrets.map((secret): Mount => {
      const source = join(lab.directory, 'deploy', compose.secrets[secret].file);
      expect(statSync(source).mode & 0o004, `${secret} is readable by the container's user`).not.toBe(0);
      return { source, target: `/run/secrets/${secret}`, access: 'ro' };
    }),
  ];
  return inImage({ command, environment, mounts });
}

it.skipIf(!HAS_LAB)(
  `the compose services form a secured cluster even when their names resolve late${LEFT_OUT}`,
  async () => {
    const lab = labOfTest();
    const client = await lab.addHost();
    await lab.shell(client, documented('Docker Compose', 'certificates.sh'));
    expect(statSync(`${lab.directory}/deploy/tls`).mode & 0o077).toBe(0);
    const nodes = await Promise.all(
      Object.keys(compose.services).map(async (name) => {
        const host = await lab.addHost();
        const { test } = compose.services[name].healthcheck;
        const checkHealth = () => lab.run(host, { command: test.slice(1) });
        return { name, host, checkHealth, running: lab.start(host, programOf(lab, name)) };
      }),
    );
    for (const { running } of nodes)
      await until(() => expect(running.output()).toContain('discovery-waiting'));
    await expect(nodes[0].checkHealth()).rejects.toThrow('ended with 1');
    for (const { name, host } of nodes) lab.setName(name, host.address);
    await until(() => expect(nodes[0].running.output()).toContain('run envelopedb member found'));

    // The published port 127.0.0.1:9001 belongs to the first node.
    expect(compose.services.node1.ports).toEqual(['127.0.0.1:9001:9001']);
    await lab.shell(nodes[0].host, documented('Docker Compose', 'member found'));
    for (const { checkHealth } of nodes) await until(checkHealth);
    await until(() => lab.shell(nodes[0].host, documented('Docker Compose', 'users.txt')));
    const ask = (command: string, access: string) =>
      lab.shell(client, `echo ${command} | envelopedb cli node2:9001 ${access}`);
    await until(() => ask('SET key kept', asUser('admin', 'deploy/tls')));
    await expect(ask('GET key', '--tls-ca deploy/tls/ca.crt')).rejects.toThrow('certificate');
    await expect(ask('GET key', asUser('node', 'deploy/tls'))).rejects.toThrow('NOPERM');

    expect(await Promise.all(nodes.map(({ running }) => running.stop()))).toEqual([0, 0, 0]);
    for (const { name, host } of nodes) lab.start(host, programOf(lab, name));
    expect(await until(() => ask('GET key', asUser('admin', 'deploy/tls')))).toBe('kept\n');
    expect(lab.log).not.toContain('unprotected');
  },
  300_000,
);

it.skipIf(!HAS_LAB)(
  `a tool that is process 1 of a container exits on SIGTERM${LEFT_OUT}`,
  async () => {
    const lab = labOfTest();
    const args = ['envelopedb', 'backup', '--node', '127.0.0.1:9001', 'monday'];
    const backup = lab.start(await lab.addHost(), lab.inDirectory(args));
    await until(() => expect(backup.output()).toContain('trying again'));
    expect(await backup.stop()).toBe(143);
  },
  120_000,
);

it('the deployment files all name the image of this version', () => {
  const { version } = JSON.parse(deployFile('../package.json')) as { version: string };
  for (const file of ['Dockerfile', 'compose.yaml', 'kubernetes.yaml', '../docs/deploy.md']) {
    expect(new Set(deployFile(file).match(/envelopedb:\d+\.[\d.]+/g)), file).toEqual(
      new Set([`envelopedb:${version}`]),
    );
  }
});

const COMPOSE = [['docker', 'compose'], ['docker-compose']].find(([command, ...args]) => {
  const { status, stdout } = spawnSync(command, [...args, 'version', '--short'], { encoding: 'utf8' });
  return status === 0 && !stdout.startsWith('1.');
});

it.skipIf(COMPOSE === undefined)(
  `Docker Compose accepts the file${COMPOSE ? '' : ' (left out: it is not installed)'}`,
  () => {
    const [command, ...args] = [...(COMPOSE ?? []), '--file', 'deploy/compose.yaml', 'config', '--quiet'];
    expect(spawnSync(command, args, { cwd: ROOT, encoding: 'utf8' })).toMatchObject({
      status: 0,
      stderr: '',
    });
  },
);
