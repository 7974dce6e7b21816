import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { root } from '../../lab/cluster/program.js';
import { ADVICE_CASES } from '../e2e/adviceCases.js';

/** A command of ours, a call that builds one, or the words that introduce any other. */
const COMMAND =
  /(?<![\w/-])surfstore [a-z]|\b(?:retyped|commandLine|revertLine)\(|(?<!dry) run: \$\{|\b(?:chmod|iconv|openssl|rm|ulimit) [^,;]*\$\{|run echo/;
const NO_MESSAGE = /^\s*(?:\/\/|\/?\*|import |export function )/;

/** The number of lines in each file that no case runs, by the reason. */
const NOT_PASTED: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  'not advice': {
    'cli/exchange/exportOutput.ts': 1,
    'cli/exchange/keyFormats.ts': 1,
    'config/flags.ts': 1,
    'cli/help.ts': 5,
  },
  'builds the commands that the cases of revert run': {
    'cli/undo/revertLine.ts': 1,
    'cli/undo/writeLedger.ts': 1,
    'cli/undo/revertOutput.ts': 1,
  },
  'only names a command, or leaves an argument such as ID or SIZE to the user': {
    'cli/operate/certsCommand.ts': 1,
    'cli/shared/listedClusters.ts': 2,
    'config/options.ts': 1,
    'config/serverFolder.ts': 1,
    'dashboard/data/drafts.ts': 1,
    'dashboard/data/fileContent.ts': 1,
    'dashboard/history/revertRun.ts': 1,
    'health/healthCheck.ts': 1,
    'health/healthStatus.ts': 1,
    'health/notes.ts': 1,
    'revert/ignoreFiles.ts': 1,
    'server/api/etcd/unimplemented.ts': 6,
    'server/api/foreignOptions.ts': 1,
    'server/listener/protection.ts': 1,
    'server/peers/bootstrapGuard.ts': 1,
    'server/peers/peerClient.ts': 1,
    'server/service/keyValueService.ts': 1,
    'server/storage/directory.ts': 2,
    'wire/net/clientCertificate.ts': 1,
    'wire/net/tlsClient.ts': 1,
  },
  'warns against the command': { 'health/healthStatus.ts': 1 },
  'the next steps after a success, or a warning that leaves the exit code alone': {
    'backup/changes/follower.ts': 2,
    'cli/operate/memberCommand.ts': 1,
    'cli/operate/missingBlocks.ts': 1,
    'cli/operate/recoverCommand.ts': 3,
    'cli/operate/setupCommand.ts': 3,
    'cli/run/demoCommand.ts': 5,
    'health/notes.ts': 1,
  },
  'appears in a log, a browser or a client of HTTP or etcd, and not in a shell': {
    'config/tokensFile.ts': 1,
    'dashboard/data/versions.tsx': 1,
    'dashboard/history/historyPage.tsx': 1,
    'driver/readiness.ts': 1,
    'server/api/etcd/errors.ts': 1,
    'server/health/healthLog.ts': 1,
    'server/peers/denialLog.ts': 1,
    'server/replica/checksumComparison.ts': 1,
    'server/replica/membershipLog.ts': 1,
    'server/service/contentService.ts': 1,
  },
};

describe('the messages that recommend a command', () => {
  const source = join(root, 'src');
  const lines = readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.tsx?$/.test(file))
    .flatMap((file) =>
      readFileSync(join(source, file), 'utf8')
        .split('\n')
        .map((text) => ({ file, text })),
    );
  const pasted = ADVICE_CASES.flatMap((each) => each.source ?? []);

  it('each have a case in adviceCases.ts, or a reason here', () => {
    const others: Record<string, number> = {};
    for (const { file, text } of lines)
      if (COMMAND.test(text) && !NO_MESSAGE.test(text) && !pasted.some((words) => text.includes(words)))
        others[file] = (others[file] ?? 0) + 1;
    const excused: Record<string, number> = {};
    for (const [file, count] of Object.values(NOT_PASTED).flatMap((files) => Object.entries(files)))
      excused[file] = (excused[file] ?? 0) + count;
    expect(others).to.deep.equal(excused);
  });

  it('still exist for each case', () => {
    expect(pasted.filter((words) => !lines.some(({ text }) => text.includes(words)))).to.deep.equal([]);
  });
});
