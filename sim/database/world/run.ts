/** Runs a storm from its seed or its scenario, and then the later phases (`phases.ts`). */
import { startAudit } from './audit/profiles.ts';
import { checkIdleActivity } from './checks/rest.ts';
import type { FaultAction } from './faults/faults.ts';
import { WorldNemesis } from './faults/nemesis.ts';
import { featuresOf } from './features.ts';
import { hasSwitch } from './options.ts';
import { PROFILES } from './profiles/all.ts';
import type { Profile } from './profiles/profile.ts';
import type { RunOptions, RunResult } from './result.ts';
import type { Scenario } from './scenario.ts';
import { World } from './world.ts';

const US_PER_MS = 1000;
const STORM_STEP_MS = 20;

/** @param seed One that names no profile runs the general storm. */
export function runSeed(seed: string, options: RunOptions): RunResult {
  const world = new World(seed, null, options.onLine ?? null);
  world.isRecorded = false;
  return runWorld(world, options.stormMs);
}

/** Plays a scenario. */
export function runScenario(scenario: Scenario, onLine: ((line: string) => void) | null = null): RunResult {
  return runWorld(new World(scenario.seed, scenario, onLine), scenario.stormMs);
}

/** Like `runSeed`, but also returns the run as a scenario. */
export function recordSeed(
  seed: string,
  stormMs: number,
): { readonly result: RunResult; readonly scenario: Scenario } {
  const world = new World(seed, null, null);
  const result = runWorld(world, stormMs);
  return { result, scenario: world.scenario(stormMs) };
}

/** @param stormMs Ignored for profiles and scenarios, which have their own length. */
export function runWorld(world: World, stormMs: number): RunResult {
  const profile = PROFILES.find(({ name }) => name === world.options.profile);
  world.stormMs = world.script?.stormMs ?? profile?.stormMs ?? stormMs;
  world.enter(() => runPhases(world, profile));
  return world.result();
}

function runPhases(world: World, profile: Profile | undefined): void {
  const { audit } = world.options;
  const actor = profile === undefined ? audit && startAudit(world, audit) : profile.start?.(world);
  storm(world, world.stormMs);
  actor?.onCalm();
  if (hasSwitch(audit)) {
    if (!world.failed) world.phases.heal();
    actor?.finishSwitch?.();
  } else {
    if (!world.failed) world.phases.calm();
    if (!world.failed && world.phases.mustServe) actor?.finish?.();
    if (!world.failed) world.phases.blackout();
    if (!world.failed && world.phases.mustServe) actor?.afterBlackout?.();
  }
  world.otherOperations += actor?.operations ?? 0;
  world.features.push(featuresOf(world.options, actor?.features ?? []));
  if (!world.failed && profile === undefined) world.phases.steady();
  if (!world.failed) world.finalCheck.run(world.phases.mustServe);
  if (!world.failed && profile === undefined && world.phases.mustServe) checkIdleActivity(world);
  if (!world.failed) world.phases.shutDown();
  if (!world.failed) world.phases.checkFiles();
}

function storm(world: World, stormMs: number): void {
  for (const machine of world.machines) if (world.members.isWanted(machine.id)) world.lifecycle.boot(machine);
  for (const client of world.clients) client.start();
  const nemesis = world.script === null ? new WorldNemesis(world) : null;
  nemesis?.start();
  for (const { atUs, ...action } of world.script?.strokes ?? []) {
    // Shrinking may have shortened the run, so skip faults that are scheduled after its end.
    if (atUs >= stormMs * US_PER_MS) continue;
    world.scheduler.at(atUs, () => world.isStorm && world.inject(action as FaultAction));
  }
  const { eventsMax = Number.POSITIVE_INFINITY } = world.options.audit ?? {};
  for (let leftMs = stormMs; leftMs > 0 && world.trace.count < eventsMax; leftMs -= STORM_STEP_MS)
    world.advance(Math.min(leftMs, STORM_STEP_MS));
  nemesis?.stop();
  // Heal every disk, even on machines that the calm skips. A node cannot stop while its disk hangs.
  for (const { disk } of world.machines) disk.setSickness(null);
  world.isStorm = false;
}
