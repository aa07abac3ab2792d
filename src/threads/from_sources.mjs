// Runs a thread from the sources: Node 20 does not hand a loader down to worker threads.
import { register } from 'tsx/esm/api';

register();
await import(`./${process.argv[2]}.ts`);
