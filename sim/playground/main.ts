/** `npm run playground`: the same as `sim playground`, without compiling the simulator first. */
import { messageOf } from '../cli/arguments.ts';
import { serveCommand } from './serve_command.ts';

process.exitCode = await serveCommand(process.argv.slice(2)).catch((error: unknown) => {
  process.stderr.write(`playground: ${messageOf(error)}\n`);
  return 2;
});
