/** What RediSearch 1.2.2 dumps after `FT.SUGADD d hello 2 PAYLOAD p`. */
export const DUMP_OF_REDIS = Buffer.from(
  '0781b6b89eb72a5ed0010201050668656c6c6f0004000000000000004005027000000e00a558bda8d200021c',
  'hex',
);
