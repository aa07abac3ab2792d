/** `npm run reference`: writes docs/reference.md. */
import { writeFileSync } from 'node:fs';
import { REFERENCE_FILE, referencePage } from './reference_page.ts';

writeFileSync(REFERENCE_FILE, referencePage());
