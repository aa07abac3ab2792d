/** The program of the explorer's threads. */
import { serveExplorer } from '../../../sim/database/explore/search/explore_worker.ts';
import { SCENE_FILES } from '../all.ts';

serveExplorer(SCENE_FILES);
