/** `src/client/index.ts` */
import { built } from './built.js';

export const { Client, ClientError, connect, DriverError, EnvelopeError, json, OnceClient } =
  await built('src/client/index.js');
