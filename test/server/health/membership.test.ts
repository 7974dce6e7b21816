import { expect } from 'chai';
import { pino } from 'pino';
import { parseClusterFile, serverOf } from '../../../src/config/clusterFile.js';
import { defaultOptions } from '../../../src/config/options.js';
import { boundIdentity } from '../../../src/raft/membership/bootstrap.js';
import type { Configuration } from '../../../src/raft/membership/configuration.js';
import { MembershipLog } from '../../../src/server/replica/membershipLog.js';
import { RestartCheck } from '../../../src/server/health/restartCheck.js';
import { adding, configurationAfter, membersOf } from '../../support/members.js';

describe('the log of membership changes', () => {
  /** What a server with a file of three lines logs at the level `info` and above. */
  function logged(self: number, directory: string, ...configurations: readonly Configuration[]): string[] {
    const lines: string[] = [];
    const log = pino({}, { write: (text) => void lines.push((JSON.parse(text) as { msg: string }).msg) });
    const members = membersOf(self, 3);
    const listener = new MembershipLog(log, members);
    for (const configuration of configurations) {
      members.configurationChanged(configuration);
      listener.configurationChanged(configuration);
      listener.identityChanged({ ...boundIdentity(directory, 'ours'), standing: 'learner' });
    }
    return lines;
  }

  it('says nothing about a voter, whatever standing its directory stores', () => {
    expect(logged(0, 'directory0', configurationAfter(3))).to.deep.equal([]);
  });

  it('has each change, the promotion of this server, and a change that is undone', () => {
    const added = configurationAfter(2, adding(2));
    const promoted = configurationAfter(2, adding(2), { kind: 'promote', id: 2, directory: 'new' });
    expect(logged(2, 'new', added, promoted, added).map((line) => line.slice(0, 46))).to.deep.equal([
      'this data directory is new or was rolled back:',
      'configuration: server 2 was promoted to voter',
      'this server was promoted: it votes, and counts',
      'configuration: a change that was not committed',
      'this data directory is new or was rolled back:',
    ]);
  });

  it('warns of a cluster file that was extended without a command', () => {
    expect(logged(0, 'directory0', configurationAfter(1)).join()).to.include(
      'lists servers that are not members',
    );
  });
});

describe('the restart check of a server whose cluster file lists only itself', () => {
  function problemsOf(configuration: Configuration, join: boolean): string {
    const cluster = parseClusterFile('M: 1\nmetadata0: host0:9000', 'cluster.txt');
    const members = membersOf(0, 1);
    members.configurationChanged(configuration);
    const setup = {
      cluster,
      server: serverOf(cluster, '0'),
      options: { ...defaultOptions, join },
      log: pino({ level: 'silent' }),
      listener: {},
    };
    return new RestartCheck(
      setup,
      undefined,
      { probeAll: () => Promise.resolve([]) },
      members,
    ).problems.join();
  }

  it('says that it could bootstrap a second cluster, unless it has --join', () => {
    const grown = configurationAfter(1, adding(1), adding(2));
    expect(problemsOf(grown, false)).to.match(
      /does not list servers 1, 2, .* could bootstrap a second cluster/,
    );
    expect(problemsOf(grown, true)).to.equal('');
  });

  it('says that it could not call a member whose address is not in the log either', () => {
    expect(problemsOf(configurationAfter(2), true)).to.match(/does not list server 1, .* could not call/);
  });
});
