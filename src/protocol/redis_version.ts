/** The version of Redis whose commands clients may expect. */
export const REDIS_VERSION = '7.4.0';
/** The default answer of HELLO for `server`. */
export const SERVER_NAME = 'redis';
/** Libraries look for these before they use their commands. The versions are those that came with our `REDIS_VERSION`. */
export const MODULES = [
  { name: 'search', ver: 21_005, path: '', args: [] },
  { name: 'ReJSON', ver: 20_803, path: '', args: [] },
];
