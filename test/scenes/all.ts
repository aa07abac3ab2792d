/** All files of scenes. `rigs/scene.ts` says what a scene is. */
import type { SceneFiles } from '../../sim/database/explore/scene_files.ts';
import { SCENES as administration } from './clients/administration.ts';
import { SCENES as changingRights } from './clients/changing_rights.ts';
import { SCENES as driverCalls } from './clients/driver_calls.ts';
import { SCENES as driverStreams } from './clients/driver_streams.ts';
import { SCENES as holdings } from './clients/holdings.ts';
import { SCENES as limits } from './clients/limits.ts';
import { SCENES as listeners } from './clients/listeners.ts';
import { SCENES as proxyPipelines } from './clients/proxy_pipelines.ts';
import { SCENES as scripts } from './clients/scripts.ts';
import { SCENES as sessionWindows } from './clients/session_windows.ts';
import { SCENES as strayClients } from './clients/stray_clients.ts';
import { SCENES as waits } from './clients/waits.ts';
import { SCENES as movedValues } from './exchange/moved_values.ts';
import { SCENES as rdbFiles } from './exchange/rdb_files.ts';
import { SCENES as atomicity } from './keys/atomicity.ts';
import { SCENES as jsonTexts } from './keys/json_texts.ts';
import { SCENES as keyPages } from './keys/key_pages.ts';
import { SCENES as keySpace } from './keys/key_space.ts';
import { SCENES as salvagedCollections } from './keys/salvaged_collections.ts';
import { SCENES as searchInstants } from './keys/search_instants.ts';
import { SCENES as searchTransactions } from './keys/search_transactions.ts';
import { SCENES as sweeps } from './keys/sweeps.ts';
import { SCENES as typeEdges } from './keys/type_edges.ts';
import { SCENES as addresses } from './operations/addresses.ts';
import { SCENES as cuts } from './operations/cuts.ts';
import { SCENES as freeingWrites } from './operations/freeing_writes.ts';
import { SCENES as gracefulStops } from './operations/graceful_stops.ts';
import { SCENES as login } from './operations/login.ts';
import { SCENES as nodeDisks } from './operations/node_disks.ts';
import { SCENES as nodePorts } from './operations/node_ports.ts';
import { SCENES as passwords } from './operations/passwords.ts';
import { SCENES as peerProblems } from './operations/peer_problems.ts';
import { SCENES as placement } from './operations/placement.ts';
import { SCENES as problems } from './operations/problems.ts';
import { SCENES as upgrades } from './operations/upgrades.ts';
import { SCENES as bulk } from './replication/bulk.ts';
import { SCENES as failovers } from './replication/failovers.ts';
import { SCENES as hinderedFetches } from './replication/hindered_fetches.ts';
import { SCENES as longWork } from './replication/long_work.ts';
import { SCENES as peerFormats } from './replication/peer_formats.ts';
import { SCENES as pendingEntries } from './replication/pending_entries.ts';
import { SCENES as pipelines } from './replication/pipelines.ts';
import { SCENES as retries } from './replication/retries.ts';
import { SCENES as slowLink } from './replication/slow_link.ts';
import { SCENES as exactReports } from './reports/exact_reports.ts';
import { SCENES as nodeCommands } from './reports/node_commands.ts';
import { SCENES as statistics } from './reports/statistics.ts';
import { SCENES as vectorCommands } from './vectors/vector_commands.ts';
import { SCENES as vectorSearches } from './vectors/vector_searches.ts';
import { SCENES as vectorUpkeep } from './vectors/vector_upkeep.ts';

export const SCENE_FILES: SceneFiles = {
  'clients/administration': administration,
  'clients/changing_rights': changingRights,
  'clients/driver_calls': driverCalls,
  'clients/driver_streams': driverStreams,
  'clients/holdings': holdings,
  'clients/limits': limits,
  'clients/listeners': listeners,
  'clients/proxy_pipelines': proxyPipelines,
  'clients/scripts': scripts,
  'clients/session_windows': sessionWindows,
  'clients/stray_clients': strayClients,
  'clients/waits': waits,
  'exchange/moved_values': movedValues,
  'exchange/rdb_files': rdbFiles,
  'keys/atomicity': atomicity,
  'keys/json_texts': jsonTexts,
  'keys/key_pages': keyPages,
  'keys/key_space': keySpace,
  'keys/salvaged_collections': salvagedCollections,
  'keys/search_instants': searchInstants,
  'keys/search_transactions': searchTransactions,
  'keys/sweeps': sweeps,
  'keys/type_edges': typeEdges,
  'operations/addresses': addresses,
  'operations/cuts': cuts,
  'operations/freeing_writes': freeingWrites,
  'operations/graceful_stops': gracefulStops,
  'operations/login': login,
  'operations/node_disks': nodeDisks,
  'operations/node_ports': nodePorts,
  'operations/passwords': passwords,
  'operations/peer_problems': peerProblems,
  'operations/placement': placement,
  'operations/problems': problems,
  'operations/upgrades': upgrades,
  'replication/bulk': bulk,
  'replication/failovers': failovers,
  'replication/hindered_fetches': hinderedFetches,
  'replication/long_work': longWork,
  'replication/peer_formats': peerFormats,
  'replication/pending_entries': pendingEntries,
  'replication/pipelines': pipelines,
  'replication/retries': retries,
  'replication/slow_link': slowLink,
  'reports/exact_reports': exactReports,
  'reports/node_commands': nodeCommands,
  'reports/statistics': statistics,
  'vectors/vector_commands': vectorCommands,
  'vectors/vector_searches': vectorSearches,
  'vectors/vector_upkeep': vectorUpkeep,
};
