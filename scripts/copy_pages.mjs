// Copies the report's page into `dist`. The compiler leaves out its HTML and CSS, and the modules that only a browser loads.
import { cpSync } from 'node:fs';

const PAGE = 'sim/report/page';
cpSync(new URL(`../${PAGE}`, import.meta.url), new URL(`../dist/${PAGE}`, import.meta.url), {
  recursive: true,
});
