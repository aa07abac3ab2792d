/**
 * The parts of the Kafka client that the target uses. The build bundles them, so that
 * a release installs none of the client's packages and runs the version that was tested.
 */
export { Admin, ConfigResourceTypes, compatibilityPartitioner, Producer } from '@platformatic/kafka';
