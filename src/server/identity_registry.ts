export { IdentityRegistry } from './peers/identity_registry.ts'; // FORWARD
