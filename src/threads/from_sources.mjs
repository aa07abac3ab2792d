// Runs a thread from the TypeScript sources. Node 20 does not pass loaders on to worker threads.
import { register } from 'tsx/esm/api';

register();
await import(`./${process.argv[2]}.ts`);
