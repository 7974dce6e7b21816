import { appends } from './appends.js';
import { authors } from './authors.js';
import { blocks } from './blocks.js';
import { etcd } from './etcd.js';
import { files } from './files.js';
import { folders } from './folders.js';
import { follow } from './follow.js';
import { locks } from './locks.js';
import { mutexes } from './mutexes.js';
import { revisions } from './revisions.js';
import { sync } from './sync.js';
import { tokens } from './tokens.js';
import { undo } from './undo.js';
import type { Workload } from './workload.js';
import { writes } from './writes.js';

export const workloads: Readonly<Record<string, Workload>> = {
  // First, so that no other workload competes with its compiler.
  etcd,
  mutexes,
  files,
  blocks,
  appends,
  revisions,
  locks,
  sync,
  folders,
  undo,
  authors,
  follow,
  tokens,
  writes,
};
