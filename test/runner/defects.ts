/** Runs before each test file. An earlier file may have started a node as the command line does, which would hide this one's defects. */
import { setDefectReporter } from '../../src/base/defects.ts';

setDefectReporter(null);
