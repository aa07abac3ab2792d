/** The conformance cases through the one driver that needs no other toolchain. CI checks the nodes' side of the protocol so. */
import { describeConformance } from './support/describe_conformance.ts';
import { toolchain } from './typescript.ts';

describeConformance(Object.entries(await toolchain.agents()));
