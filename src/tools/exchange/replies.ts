export { integerOf, itemsOf } from '../../protocol/kind_exchange.ts'; // FORWARD
export { bulkOf } from './record.ts'; // FORWARD
