import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { root } from '../../lab/cluster/program.js';

const FOLDER = join(root, 'packaging', 'kubernetes');
const DAY_SECONDS = 86_400;

function fieldOf(file: string, kind: string, path: string): unknown {
  const documents = parseAllDocuments(readFileSync(join(FOLDER, file), 'utf8'));
  const object = documents.find((document) => document.get('kind') === kind) ?? expect.fail(`no ${kind}`);
  return object.getIn(path.split('.'));
}

/** Runs the script with three outdated pods, and returns its health checks and deletions. */
function roll(unhealthyIn: string): { status: number | null; steps: string[] } {
  const script = `
    kubectl() {
      case "$3 $4" in
        'get pods') echo pod/surfstore-0 pod/surfstore-1 pod/surfstore-2 ;;
        exec*) echo "$7"; test "$4" != '${unhealthyIn}' ;;
        delete*) echo "$4" ;;
      esac
    }
    . ./roll.sh`;
  const { status, stdout } = spawnSync('sh', ['-c', script], { cwd: FOLDER, encoding: 'utf8' });
  return { status, steps: stdout.trim().split('\n') };
}

describe('the Kubernetes manifests', () => {
  it('do not let the controller replace a server, since it would ignore a server that is down', () => {
    expect(fieldOf('servers.yaml', 'StatefulSet', 'spec.updateStrategy.type')).to.equal('OnDelete');
  });

  it('start each server from a folder, which cannot run without tokens and TLS', () => {
    const argument = (at: number): unknown =>
      fieldOf('servers.yaml', 'StatefulSet', `spec.template.spec.containers.0.args.${at}`);
    expect([argument(0), argument(1)]).to.deep.equal(['server', '/etc/surfstore']);
  });

  it('keep the policy of existing StatefulSets, which cannot be changed', () => {
    expect(fieldOf('servers.yaml', 'StatefulSet', 'spec.podManagementPolicy')).to.equal('Parallel');
  });

  it('come with a script that replaces a server only after a successful health check', () => {
    const steps = [
      'health',
      'pod/surfstore-0',
      'health',
      'pod/surfstore-1',
      'health',
      'pod/surfstore-2',
      'health',
    ];
    expect(roll('none')).to.deep.equal({ status: 0, steps });
    expect(roll('pod/surfstore-1')).to.deep.equal({ status: 1, steps: steps.slice(0, 3) });
  });

  it('retry the bootstrap without a limit', () => {
    expect(fieldOf('init.yaml', 'Job', 'spec.backoffLimit')).to.equal(2 ** 31 - 1);
    expect(fieldOf('init.yaml', 'Job', 'spec.activeDeadlineSeconds')).to.equal(undefined);
  });

  it('keep the log of a failed backup or restore', () => {
    expect(fieldOf('backup.yaml', 'CronJob', 'spec.jobTemplate.spec.template.spec.restartPolicy')).to.equal(
      'Never',
    );
    expect(fieldOf('restore.yaml', 'Job', 'spec.ttlSecondsAfterFinished')).to.equal(undefined);
  });

  it('end a backup before the next one is due', () => {
    expect(fieldOf('backup.yaml', 'CronJob', 'spec.jobTemplate.spec.activeDeadlineSeconds')).to.be.below(
      DAY_SECONDS,
    );
  });
});
