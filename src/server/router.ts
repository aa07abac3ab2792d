export { Router } from './routing/router.ts'; // FORWARD
export type { RoutedReplica } from './routing/router_options.ts'; // FORWARD
