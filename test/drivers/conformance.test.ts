/** Plays the cases of `clients/conformance` through the agent of every driver, against real clusters. */
import { selectedAgents } from './support/agent.ts';
import { describeConformance } from './support/describe_conformance.ts';

describeConformance(await selectedAgents());
