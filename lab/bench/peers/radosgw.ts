import { join } from 'node:path';
import { temporaryFolder } from '../../cluster/cluster.js';
import { Program, root } from '../../cluster/program.js';

/** The script gives up earlier. */
const START_MS = 240_000;
const REPORT_AND_WAIT =
  'echo "$SURFSTORE_TEST_BLOCKS $AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY"; exec sleep infinity';

export interface ObjectStore {
  /** As for `--blocks`. */
  readonly url: URL;
  readonly key: string;
  readonly secret: string;
}

/** Starts Ceph's object store on loopback, with one bucket. */
export async function startRadosgw(): Promise<ObjectStore> {
  // The script is killed at the end, and so cannot remove its own files.
  const env = { TMPDIR: temporaryFolder() };
  const script = new Program(['bash', join(root, 'scripts', 'radosgw.sh'), 'sh', '-c', REPORT_AND_WAIT], {
    env,
  });
  const [url = '', key = '', secret = ''] = (await script.firstLine(START_MS)).split(' ');
  return { url: new URL(url), key, secret };
}
