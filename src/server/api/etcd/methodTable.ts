import type { Access } from '../access.js';
import { authenticateMethod } from './authentication.js';
import { clusterMethods } from './clusterMethods.js';
import { healthMethods } from './healthMethods.js';
import { keyMethods } from './keyMethods.js';
import type { EtcdMethod, EtcdParts } from './method.js';

/** Every method that gRPC and the gateway serve. */
export function etcdMethods(parts: EtcdParts, access?: Access): EtcdMethod[] {
  return [
    ...keyMethods(parts),
    authenticateMethod(parts, access),
    ...clusterMethods(parts),
    ...healthMethods(parts),
  ];
}
