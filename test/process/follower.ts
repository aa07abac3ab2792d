/** A running `envelopedb backup --follow`. */
import { RunningTool } from './running_tool.ts';

export class Follower extends RunningTool {
  constructor(port: number, address: string, flags: readonly string[] = [], env = process.env) {
    super(['backup', '--node', `127.0.0.1:${port}`, address, '--follow', ...flags], env);
  }
}
