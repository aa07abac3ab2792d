/** What a lab's `disturb` does with a standby: it loses the primary, and promotes. */
import { expectFields } from './expect.ts';
import type { DisturbParts } from './faults/disturb_context.ts';
import type { ClientContext, FailoverCalls, PromoteOptions } from './lab.ts';
import { promoteStandby } from './standby.ts';

export class Failover {
  /** Why the promotion has not ended. Null unless one is running. */
  obstacle: string | null = null;
  #promotion: Promise<void> | null = null;
  #isPrimaryLost = false;

  calls(context: ClientContext, parts: DisturbParts): FailoverCalls {
    const { cast, injector } = parts;
    const expectStandby = (call: string): void => {
      if (cast.standbys.length === 0)
        throw new TypeError(`${call} needs a standby: give the lab \`standby: 1\``);
    };
    return {
      losePrimary: () => {
        expectStandby('losePrimary');
        if (context.isOver() || this.#isPrimaryLost) return false;
        this.#isPrimaryLost = true;
        for (const node of cast.nodes) injector.crashUntilCalm(node);
        return true;
      },
      promote: (options = {}) => {
        expectStandby('promote');
        expectFields('the options of promote', options, ['primaryIsLost']);
        this.#promotion ??= this.#promote(context, parts, options);
        return this.#promotion;
      },
    };
  }

  async #promote(
    context: ClientContext,
    { cast, injector }: DisturbParts,
    { primaryIsLost }: PromoteOptions,
  ): Promise<void> {
    injector.announce('the promotion begins');
    this.obstacle = 'the tool still runs';
    const { plan } = await promoteStandby(context, {
      standbys: cast.standbys.length,
      // In the calm the primary is back, and the tool would refuse the flag.
      isPrimaryLost: () => !context.isOver() && (primaryIsLost ?? this.#isPrimaryLost),
      onRefused: (why) => {
        if (why !== this.obstacle) injector.announce(`promote fails, and is repeated: ${why}`);
        this.obstacle = why;
      },
    });
    this.obstacle = null;
    injector.announce(
      `the standby is promoted, ${plan.retired === null ? "without the primary's later writes" : 'and the primary has retired'}`,
    );
  }
}
