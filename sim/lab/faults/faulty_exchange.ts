/** Lets the requests of `ask` come late or twice. Such a request is in the network, so it outlives its sender and its timeout. */
import type { Network } from '../../../src/io/network.ts';
import { shortLine } from '../../report/short_line.ts';
import type { Host, Hosts } from '../hosts.ts';
import { type Exchange, exchangeOver } from '../messages.ts';
import type { Injector } from './injector.ts';

const REQUEST_LENGTH_MAX = 80;

export interface ExchangeParts {
  readonly hosts: Hosts;
  readonly injector: Injector;
  /** Called for each request, and once more if it is repeated. */
  readonly onRequest: (from: Host, machine: string) => void;
}

export function faultyExchange(
  { hosts, injector, onRequest }: ExchangeParts,
  from: Host,
  network: Network,
): Exchange {
  const direct = exchangeOver(network);
  const { process } = from;
  const { generation } = process;
  return (machine, request, onAnswer) => {
    onRequest(from, machine);
    const fault = injector.faultOfRequest(from, machine, () => shortLine(request, REQUEST_LENGTH_MAX));
    if (fault === null) return direct(machine, request, onAnswer);
    const isLate = fault.kind === 'late';
    injector.endAfter(fault.forMs, () =>
      exchangeOver(hosts.attachBeside(from))(machine, request, (line) => {
        if (isLate) process.runAs(generation, () => onAnswer(line));
      }),
    );
    if (isLate) return () => {};
    onRequest(from, machine);
    return direct(machine, request, onAnswer);
  };
}
