/** The program of a hunt's threads. */
import { serveHunt } from '../../../sim/database/mutants/hunt_worker.ts';
import { SCENE_FILES } from '../all.ts';

serveHunt(SCENE_FILES);
