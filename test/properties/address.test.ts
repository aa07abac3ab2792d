/**
 * Compares address parsing with a structured model of hosts and ports. All spellings of an address must parse as the same
 * address, and no other. An error must quote the invalid text and say what is wrong with it.
 */

import { it } from 'vitest';
import type { SimRandom } from '../../sim/env/random.ts';
import {
  type Address,
  describeStored,
  formatAddress,
  isLoopback,
  isSameAddress,
  isSameStored,
  type Parsed,
  parseAddress,
  parseAddresses,
  parseHost,
  parsePort,
  storedAddress,
} from '../../src/base/address.ts';
import { forSeeds } from './seeds.ts';

const PLACES = 8;
const PORT_MAX = 65_535;
const HOST_CHARACTERS_MAX = 253;
/** An error message quotes at most this many characters. */
const SHOWN_MAX = 80;
const AROUND = ['', '', ' ', '\t', '\r\n', '\ufeff', '  '];
const BETWEEN = [',', ', ', ' ', '\n', ' ,\r\n', ',,'];
const ZONES = ['eth0', 'eth1', 'en0'];
/** Invalid characters, and how the error message names each. */
const ODD: readonly (readonly [character: string, named: string])[] = [
  ['/', "'/'"],
  ['@', "'@'"],
  ['"', "'\"'"],
  ['!', "'!'"],
  ['~', "'~'"],
  ['\uff11', "'\uff11' (U+FF11) in the place of '1'"],
  ['\uff41', "'\uff41' (U+FF41) in the place of 'a'"],
  ['\u2013', "'\u2013' (U+2013)"],
  ['\u{1f600}', "'\u{1f600}' (U+1F600)"],
  ['\u200b', 'the invisible character U+200B'],
  ['\u0007', 'the invisible character U+0007'],
  ['\u2028', 'the invisible character U+2028'],
];

it('parses every spelling of an address, and tells different addresses apart', () => {
  forSeeds(100, (random) => new AddressCheck(random).run());
});

it('names the text and the reason when it refuses an address', checkRefusals);

type Host =
  | { readonly type: 'name'; readonly labels: readonly string[] }
  | { readonly type: 'ipv4'; readonly bytes: readonly number[] }
  | { readonly type: 'ipv6'; readonly groups: readonly number[]; readonly zone: string | null };

interface Place {
  readonly host: Host;
  readonly port: number;
}

class AddressCheck {
  readonly #random: SimRandom;

  constructor(random: SimRandom) {
    this.#random = random;
  }

  run(): void {
    const random = this.#random;
    const places = new Map<string, Place>();
    for (let count = random.between(1, PLACES); count > 0; count--) {
      const place = {
        host: this.#drawHost(),
        port: random.pick([1, 9001, random.between(1, PORT_MAX), PORT_MAX]),
      };
      this.#checkReading(place);
      this.#checkSameness(place);
      this.#checkOddCharacter(place);
      places.set(JSON.stringify(place), place);
    }
    this.#checkList([...places.values()]);
  }

  #drawHost(): Host {
    const random = this.#random;
    switch (random.pick(['name', 'name', 'ipv4', 'ipv6', 'ipv6', 'loopback'])) {
      case 'name': {
        const drawLabel = (): string => {
          const length = random.between(1, 6);
          const rest = Array.from({ length }, () => random.pick([...'abcxyz0189-_\u00fc']));
          // These first and last letters keep the label from being parsed as a number.
          return `${random.pick(['g', 'h', 'node'])}${rest.join('')}z`;
        };
        const labels = Array.from({ length: random.between(1, 3) }, drawLabel);
        // A URL parser would refuse a numeric last label.
        return { type: 'name', labels: random.chance(200) ? [...labels, '999'] : labels };
      }
      case 'ipv4':
        return { type: 'ipv4', bytes: [random.between(1, 126), ...this.#drawBytes(3)] };
      case 'ipv6': {
        const groups = Array.from({ length: 8 }, () => random.pick([0, 0, 1, random.below(0x10000)]));
        return { type: 'ipv6', groups, zone: random.chance(300) ? random.pick(ZONES) : null };
      }
      default:
        return random.pick<() => Host>([
          () => ({ type: 'name', labels: ['localhost'] }),
          () => ({ type: 'ipv4', bytes: [127, ...this.#drawBytes(3)] }),
          () => ({ type: 'ipv6', groups: [0, 0, 0, 0, 0, 0, 0, 1], zone: null }),
        ])();
    }
  }

  #drawBytes(length: number): number[] {
    return Array.from({ length }, () => this.#random.below(256));
  }

  /** A random spelling of the host. IPv6 has no brackets. */
  #write(host: Host): string {
    const random = this.#random;
    const inAnyCase = (text: string): string =>
      [...text].map((letter) => (random.chance(300) ? letter.toUpperCase() : letter)).join('');
    switch (host.type) {
      case 'name':
        return inAnyCase(host.labels.join('.'));
      case 'ipv4':
        return host.bytes.join('.');
      case 'ipv6':
        return inAnyCase(this.#writeGroups(host.groups)) + (host.zone === null ? '' : `%${host.zone}`);
    }
  }

  #writeGroups(groups: readonly number[]): string {
    const random = this.#random;
    const texts = groups.map((group) => group.toString(16).padStart(random.pick([1, 1, 4]), '0'));
    // The last two groups may be written as IPv4.
    if (random.chance(200)) {
      const [high, low] = groups.slice(-2);
      texts.splice(-2, 2, [high >> 8, high & 0xff, low >> 8, low & 0xff].join('.'));
    }
    const first = texts.findIndex((text) => /^0+$/.test(text));
    if (first < 0 || random.chance(300)) return texts.join(':');
    let end = first;
    while (end < texts.length && /^0+$/.test(texts[end])) end++;
    return `${texts.slice(0, first).join(':')}::${texts.slice(end).join(':')}`;
  }

  #writeAddress({ host, port }: Place): { readonly text: string; readonly address: Address } {
    const written = this.#write(host);
    const hasBrackets = host.type === 'ipv6' && this.#random.chance(700);
    const text = `${hasBrackets ? `[${written}]` : written}:${port}`;
    return { text, address: { host: written, port } };
  }

  #around(text: string): string {
    return this.#random.pick(AROUND) + text + this.#random.pick(AROUND);
  }

  /** The address parses as written, and its displayed and stored forms parse again. */
  #checkReading(place: Place): void {
    const { text, address } = this.#writeAddress(place);
    const isIpv6 = place.host.type === 'ipv6';
    expectValue(parseAddress(this.#around(text)), address, text);
    const shown = formatAddress(address);
    if (shown.startsWith('[') !== isIpv6) throw new Error(`${text} is shown to people as ${shown}`);
    const stored = storedAddress(address);
    if (stored !== `${address.host}:${address.port}`) throw new Error(`${text} is stored as ${stored}`);
    expectValue(parseAddress(shown), address, shown);
    expectValue(parseAddress(stored), address, stored);
    if (describeStored(stored) !== shown)
      throw new Error(`the stored ${stored} is shown as ${describeStored(stored)}`);
    const host = isIpv6 && this.#random.chance(500) ? `[${address.host}]` : address.host;
    expectValue(parseHost(this.#around(host)), address.host, host);
    expectValue(parsePort(this.#around(`${place.port}`)), place.port, `${place.port}`);
    if (isLoopback(address.host) !== isLoopbackHost(place.host))
      throw new Error(`isLoopback('${address.host}') is ${isLoopback(address.host)}`);
  }

  #checkSameness(place: Place): void {
    const { address } = this.#writeAddress(place);
    const check = (other: Address, expected: boolean): void => {
      const [a, b] = [address, other].map(storedAddress);
      if (isSameAddress(address, other) !== expected || isSameStored(a, b) !== expected)
        throw new Error(`${a} and ${b} are ${expected ? 'the same, and told apart' : 'taken for the same'}`);
    };
    check(this.#writeAddress(place).address, true);
    check(this.#writeAddress(this.#changed(place)).address, false);
    const [stored, none] = [storedAddress(address), 'no address'];
    if (isSameStored(stored, none) || isSameStored(none, stored) || !isSameStored(none, none))
      throw new Error('a stored text that is no address is not the same as itself alone');
    if (describeStored(none) !== none) throw new Error(`'${none}' is shown as ${describeStored(none)}`);
  }

  /** An address that differs as little as possible. */
  #changed({ host, port }: Place): Place {
    const random = this.#random;
    if (random.chance(300)) return { host, port: port === 1 ? 2 : port - 1 };
    const changeOne = (numbers: readonly number[]): number[] => {
      const at = random.below(numbers.length);
      return numbers.map((number, index) => (index === at ? number ^ 1 : number));
    };
    switch (host.type) {
      case 'name':
        return { host: { ...host, labels: [...host.labels, 'x'] }, port };
      case 'ipv4':
        return { host: { ...host, bytes: changeOne(host.bytes) }, port };
      case 'ipv6': {
        if (random.chance(700)) return { host: { ...host, groups: changeOne(host.groups) }, port };
        return { host: { ...host, zone: host.zone === 'eth0' ? 'eth1' : 'eth0' }, port };
      }
    }
  }

  #checkOddCharacter(place: Place): void {
    const random = this.#random;
    const { text } = this.#writeAddress(place);
    const [odd, named] = random.pick(ODD);
    const at = random.between(1, text.length - 1);
    const withOdd = text.slice(0, at) + odd + text.slice(at);
    expectRefusal(
      parseAddress(this.#around(withOdd)),
      withOdd,
      `has ${named}: an address is host:port, such as`,
    );
    expectRefusal(parseHost(`a${odd}b`), `a${odd}b`, `has ${named}`);
    expectRefusal(parseAddress('a b:1'), 'a b:1', 'has a blank:');
  }

  #checkList(places: readonly Place[]): void {
    const random = this.#random;
    const written = places.map((place) => this.#writeAddress(place));
    const list = written.map(({ text }) => text).join(random.pick(BETWEEN));
    expectValue(
      parseAddresses(this.#around(list)),
      written.map(({ address }) => address),
      list,
    );
    const again = this.#writeAddress(random.pick(places));
    const twice = parseAddresses(`${list}${random.pick(BETWEEN)}${again.text}`);
    if (twice.ok) throw new Error(`${again.text} is in the list ${list} already, and is taken`);
    expectValue(parseAddress(twice.why.replace(/ is there twice$/, '')), again.address, twice.why);
    const [odd, named] = random.pick(ODD.filter(([character]) => character.trim() !== ''));
    expectRefusal(parseAddresses(`${list} g${odd}:1`), `g${odd}:1`, `has ${named}`);
    if (parseAddresses(random.pick(BETWEEN)).ok) throw new Error('a list of no addresses is taken');
  }
}

function checkRefusals(): void {
  for (const none of ['g', ':1', 'g:', '[::1]', ''])
    expectRefusal(parseAddress(none), none, 'is not host:port, such as');
  for (const wrong of ['0', `${PORT_MAX + 1}`, '9x', '1.5', '-1']) {
    expectRefusal(parsePort(wrong), wrong, `from 1 to ${PORT_MAX}`);
    expectRefusal(parseAddress(`g:${wrong}`), `g:${wrong}`, `'${wrong}' is not a port`);
  }
  for (const wrong of ['[g]', '[127.0.0.1]', '1:2:3', '::1%a%b', '[::1', '::12345']) {
    expectRefusal(parseHost(wrong), wrong, 'is not an IPv6 address');
    expectRefusal(parseAddress(`${wrong}:1`), `${wrong}:1`, `'${wrong}' is not an IPv6 address`);
  }
  for (const wrong of ['g%eth0', 'g]', 'g[']) expectRefusal(parseHost(wrong), wrong, 'IPv6 addresses only');
  for (const wrong of ['', '[]']) expectRefusal(parseHost(wrong), wrong, 'names no host');
  for (const length of [SHOWN_MAX, SHOWN_MAX + 1]) {
    const long = '1'.repeat(length);
    expectRefusal(parsePort(long), long, 'is not a port');
  }
  const longest = 'g'.repeat(HOST_CHARACTERS_MAX);
  expectValue(parseHost(longest), longest, 'the longest name');
  expectRefusal(parseHost(`${longest}g`), `${longest}g`, `more than ${HOST_CHARACTERS_MAX}`);
}

function isLoopbackHost(host: Host): boolean {
  switch (host.type) {
    case 'name':
      return host.labels.join('.') === 'localhost';
    case 'ipv4':
      return host.bytes[0] === 127;
    case 'ipv6':
      return host.zone === null && host.groups.every((group, at) => group === (at === 7 ? 1 : 0));
  }
}

function expectValue<Value>(parsed: Parsed<Value>, expected: Value, text: string): void {
  const found = parsed.ok ? JSON.stringify(parsed.value) : `refused: ${parsed.why}`;
  if (found !== JSON.stringify(expected)) throw new Error(`${text} is read as ${found}`);
}

/** The message must quote the printable part of the text and give the reason. */
function expectRefusal(parsed: Parsed<unknown>, text: string, why: string): void {
  if (parsed.ok) throw new Error(`${JSON.stringify(text)} is no address, and is taken`);
  // What comes before an @ may be a login, which the message hides.
  const isHidden = parsed.why.startsWith("'...@") && /:.*@/.test(text);
  const quoted = isHidden ? `...${text.slice(text.lastIndexOf('@'))}` : text;
  const visible = quoted.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '?');
  const shown = visible.length > SHOWN_MAX ? `'${visible.slice(0, SHOWN_MAX)}...'` : `'${visible}'`;
  if (!parsed.why.includes(shown) || !parsed.why.includes(why))
    throw new Error(`${JSON.stringify(text)} is refused with: ${parsed.why}`);
}
