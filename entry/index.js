/** `src/index.ts` */
import { built } from './built.js';

export const {
  Client,
  ClientError,
  CorruptionError,
  changes,
  DiskError,
  EnvelopeError,
  json,
  LimitError,
  Node,
  OnceClient,
  open,
  realSeams,
  verifyStore,
} = await built('src/index.js');
