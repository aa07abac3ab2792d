/**
 * The system's Firefox. Playwright drives only its own build, so the page reports by itself: a proxy relays it, and adds a
 * script that sends an element's text back. The proxy refuses whatever else Firefox asks for.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { delimiter, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { scratchFolder } from './scratch_folder.ts';

export const FIREFOX = (process.env.PATH ?? '')
  .split(delimiter)
  .flatMap((folder) => ['firefox-esr', 'firefox'].map((name) => join(folder, name)))
  .find(existsSync);

/** Opens a page, and returns the text of the first element that matches, once there is one. */
export async function textInFirefox(address: string, selector: string): Promise<string> {
  const { origin } = new URL(address);
  // The page's policy forbids requests, but not leaving it.
  const reporter = `;const timer = setInterval(() => {
    const found = document.querySelector(${JSON.stringify(selector)});
    if (found === null) return;
    clearInterval(timer);
    location = '/found?text=' + encodeURIComponent(found.textContent);
  }, 50);`;
  const proxy = createServer(async ({ url = '' }, response) => {
    const asked = new URL(url, origin);
    if (asked.origin !== origin || asked.pathname === '/found') {
      if (asked.origin === origin) proxy.emit('found', asked.searchParams.get('text'));
      response.writeHead(404).end();
      return;
    }
    const file = await fetch(asked);
    response.writeHead(file.status, { 'content-type': file.headers.get('content-type') ?? '' });
    response.end(`${await file.text()}${asked.pathname.endsWith('.js') ? reporter : ''}`);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const profile = scratchFolder();
  writeFileSync(join(profile, 'user.js'), preferences((proxy.address() as AddressInfo).port));
  const firefox = spawn(FIREFOX ?? '', ['--headless', '--no-remote', '--profile', profile, address], {
    stdio: 'ignore',
    env: { ...process.env, HOME: profile },
  });
  const exit = once(firefox, 'exit');
  onTestFinished(async () => {
    firefox.kill();
    await exit;
    proxy.close().closeAllConnections();
  });
  const [text] = await Promise.race([
    once(proxy, 'found'),
    exit.then(([code]) => [`Firefox ended with ${code}`]),
  ]);
  return text;
}

function preferences(proxyPort: number): string {
  return Object.entries({
    'network.proxy.type': 1,
    'network.proxy.http': '127.0.0.1',
    'network.proxy.http_port': proxyPort,
    'network.proxy.ssl': '127.0.0.1',
    'network.proxy.ssl_port': proxyPort,
    'network.proxy.allow_hijacking_localhost': true,
    'network.proxy.allow_bypass': false,
    'network.proxy.failover_direct': false,
    'network.dns.disabled': true,
    // A tab of first-run notices would hide the page, which then gets no frames.
    'browser.aboutwelcome.enabled': false,
    'browser.preonboarding.enabled': false,
    'datareporting.policy.dataSubmissionEnabled': false,
  })
    .map(([name, value]) => `user_pref("${name}", ${JSON.stringify(value)});\n`)
    .join('');
}
