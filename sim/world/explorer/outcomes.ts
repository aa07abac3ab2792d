export { explorerMarks } from '../../spec/outcomes.ts'; // FORWARD
