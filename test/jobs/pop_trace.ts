/**
 * Explains the losses of workers that pop destructively, from the bytes on their connections. A job may be lost in two ways:
 * the reply to its pop never arrived, or it arrived and a connection or command of that worker failed before the next one.
 */
import type { Observer } from './balancer.ts';

const POP = /^\*\d+\r\n\$\d+\r\n(BRPOP|BLPOP|BLMOVE)\r\n/i;
const ANY_OUTCOME = /^-ERR unknown outcome/;
const CLUSTER_FAILURE = /^-.*(unknown outcome|no leader|CLUSTERDOWN|TRYAGAIN)/;

export class PopTrace {
  /** Pops whose connection ended before the reply, or that were answered `unknown outcome`. Each took at most one job. */
  unansweredPops = 0;
  /** The jobs that a pop has returned. */
  readonly delivered = new Set<number>();
  /** The jobs that were a worker's latest when it met a failure. */
  readonly interrupted = new Set<number>();

  /** Returns the observers of one worker's connections. Jobs must have the id `job-NUMBER`. */
  worker(): () => Observer {
    let latest: number | null = null;
    const onFailure = (): void => {
      if (latest !== null) this.interrupted.add(latest);
    };
    return () => {
      /** For each unanswered request, whether it is a pop. */
      const pending: boolean[] = [];
      const onReply = (reply: string): void => {
        // A subscriber gets more messages than it sends requests, but it never pops.
        const isPop = pending.shift() === true;
        if (CLUSTER_FAILURE.test(reply)) onFailure();
        if (!isPop) return;
        if (ANY_OUTCOME.test(reply)) this.unansweredPops++;
        const job = /job-(\d+)/.exec(reply);
        if (job === null) return;
        latest = Number(job[1]);
        this.delivered.add(latest);
      };
      return {
        onRequestBytes: splitter((request) => pending.push(POP.test(request))),
        onReplyBytes: splitter(onReply),
        onClose: () => {
          this.unansweredPops += pending.filter((isPop) => isPop).length;
          onFailure();
        },
      };
    };
  }

  /** Returns the lost jobs for which there is no explanation. */
  untraced(lost: readonly number[]): number[] {
    const neverDelivered = lost.filter((job) => !this.delivered.has(job));
    const dropped = lost.filter((job) => this.delivered.has(job) && !this.interrupted.has(job));
    return [...neverDelivered.slice(this.unansweredPops), ...dropped];
  }
}

/** Cuts a stream of RESP into its top-level values. */
function splitter(onValue: (value: string) => void): (bytes: Buffer) => void {
  let text = '';
  return (bytes) => {
    text += bytes.toString('latin1');
    for (let end = endOfValue(text); end !== null; end = endOfValue(text)) {
      onValue(text.slice(0, end));
      text = text.slice(end);
    }
  };
}

/** Returns null if the first value is incomplete. */
function endOfValue(text: string): number | null {
  let at = 0;
  for (let missing = 1; missing > 0; missing--) {
    const lineEnd = text.indexOf('\r\n', at);
    if (lineEnd < 0) return null;
    const [type, size] = [text[at], Number(text.slice(at + 1, lineEnd))];
    at = lineEnd + 2;
    if (size < 0) continue;
    if ('$='.includes(type)) at += size + 2;
    else if ('*~>%'.includes(type)) missing += type === '%' ? 2 * size : size;
  }
  return at <= text.length ? at : null;
}
