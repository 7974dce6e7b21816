import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statfsSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { UsageError } from '../../../chaos/flags.js';
import { courseIn } from '../../../chaos/grade/course/submissions.js';
import { unconfined } from '../../../chaos/grade/subject/confinement.js';
import { fixScript, scriptAdvice } from '../../../chaos/grade/subject/scripts.js';
import {
  enclosedFolder,
  SubmissionError,
  SubmissionFolder,
} from '../../../chaos/grade/subject/submissionFolder.js';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { folderWith } from './support/folders.js';

const NOBODY = 65_534;

const listed = (folder: string): SubmissionFolder => new SubmissionFolder(Buffer.from(folder));

function copyOf(folder: string): string {
  const copy = temporaryFolder();
  listed(folder).copyTo(copy, unconfined).forEach(fixScript);
  return copy;
}

/** Root reads everything. */
function asOrdinaryUser(action: () => void): void {
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) process.seteuid?.(NOBODY);
  try {
    action();
  } finally {
    if (isRoot) process.seteuid?.(0);
  }
}

describe('grade: the folder of a submission', () => {
  after(stopEverything);

  it('is copied without pipes, sockets and the litter of zip files, and with links as they are', async () => {
    const folder = folderWith({ 'a.py': 'a', '._a.py': '', '.DS_Store': '', '__MACOSX/._a.py': '' });
    execFileSync('mkfifo', [join(folder, 'pipe')]);
    symlinkSync('.', join(folder, 'loop'));
    symlinkSync('no/such', join(folder, 'venv'));
    const server = createServer().listen(join(folder, 'socket'));
    try {
      await once(server, 'listening');
      const copy = copyOf(folder);
      expect(readdirSync(copy)).to.have.members(['a.py', 'loop', 'venv']);
      expect(readlinkSync(join(copy, 'venv'))).to.equal('no/such');
    } finally {
      server.close();
    }
  });

  it('is copied with names that are not UTF-8', () => {
    const folder = temporaryFolder();
    const name = Buffer.from('/Übung.txt', 'latin1');
    writeFileSync(Buffer.concat([Buffer.from(folder), name]), 'text');
    expect(readFileSync(Buffer.concat([Buffer.from(copyOf(folder)), name]), 'utf8')).to.equal('text');
  });

  it('may be written to as a copy, though the original may not', () => {
    const folder = folderWith({ 'src/a.py': 'a' });
    chmodSync(join(folder, 'src'), 0o555);
    const copy = copyOf(folder);
    chmodSync(join(folder, 'src'), 0o755);
    expect(statSync(join(copy, 'src')).mode & 0o777).to.equal(0o755);
  });

  for (const path of ['private', 'private/key'])
    it(`names ${path}, which cannot be read`, () => {
      const folder = folderWith({ 'private/key': 'k' });
      chmodSync(folder, 0o755);
      chmodSync(join(folder, path), 0);
      try {
        asOrdinaryUser(() => {
          expect(() => listed(folder).digest()).to.throw(
            SubmissionError,
            `${path} cannot be read: permission denied`,
          );
        });
      } finally {
        chmodSync(join(folder, path), 0o755);
      }
    });

  it('is not copied when it would fill the disk', () => {
    const folder = folderWith({ 'raft.log': '', 'a.py': 'a' });
    const { blocks, bsize } = statfsSync(folder);
    truncateSync(join(folder, 'raft.log'), blocks * bsize + 1);
    expect(() => copyOf(folder)).to.throw(SubmissionError, /no room for a copy in .*: raft\.log alone has/);
  });

  it('has changed when its contents or names have, and not by chmod, touch or the Finder', () => {
    const folder = folderWith({ 'a.py': 'one' });
    const digest = listed(folder).digest();
    chmodSync(join(folder, 'a.py'), 0o755);
    utimesSync(join(folder, 'a.py'), 1, 1);
    writeFileSync(join(folder, '.DS_Store'), 'view');
    expect(listed(folder).digest()).to.equal(digest);
    expect(listed(folderWith({ 'a.py': 'two' })).digest()).not.to.equal(digest);
    expect(listed(folderWith({ 'b.py': 'one' })).digest()).not.to.equal(digest);
  });

  it('is known by its times for results of earlier versions, which have no digest', () => {
    const folder = folderWith({ 'src/a.py': 'one' });
    const { ctimeMs } = statSync(join(folder, 'src', 'a.py'));
    expect(listed(folder).wasTouchedAfter(ctimeMs - 1)).to.equal(true);
    expect(listed(folder).wasTouchedAfter(ctimeMs + 60_000)).to.equal(false);
  });

  it('may be one folder around the project', () => {
    const zipped = { 'proj/a.py': '', '__MACOSX/proj/._a.py': '', '.gitignore': '' };
    expect(enclosedFolder(folderWith(zipped))).to.equal('proj');
    expect(enclosedFolder(folderWith({ ...zipped, 'run.sh': '' }))).to.equal(undefined);
    expect(enclosedFolder(folderWith({ 'a.py': '' }))).to.equal(undefined);
  });

  describe('with a script', () => {
    const script = '#!/bin/sh\nif true; then\n  echo "grüß $1"\nfi\n';
    const windows = script.replaceAll('\n', '\r\n');
    for (const [how, bytes] of Object.entries({
      'no executable bit': Buffer.from(script),
      CRLF: Buffer.from(windows),
      'a byte order mark': Buffer.from(`\uFEFF${script}`),
      'UTF-16': Buffer.from(`\uFEFF${windows}`, 'utf16le'),
      'UTF-16 with the high byte first': Buffer.from(`\uFEFF${windows}`, 'utf16le').swap16(),
      'Windows-1252 in a comment': Buffer.concat([Buffer.from(windows), Buffer.from('# \xe9\r\n', 'latin1')]),
      'CRLF and no first line that names a shell': Buffer.from(windows.replace('#!/bin/sh', '')),
    }))
      it(`that has ${how} runs as a copy`, () => {
        const folder = folderWith({ 'run-server.sh': bytes });
        const output = execFileSync('sh', ['-c', './run-server.sh 3'], { cwd: copyOf(folder) });
        expect(output.toString()).to.equal('grüß 3\n');
        expect(readFileSync(join(folder, 'run-server.sh')), 'the original').to.deep.equal(bytes);
      });

    it('keeps the bytes of data, and of an archive behind a script', () => {
      const files = { 'data.txt': 'a\r\n', 'app.jar': '#!/bin/sh\nexit\nPK\r\n' };
      const copy = copyOf(folderWith(files));
      for (const [name, text] of Object.entries(files))
        expect(readFileSync(join(copy, name), 'utf8')).to.equal(text);
    });

    it('that is run where it lies gets advice', () => {
      const folder = folderWith({ 'run.sh': windows, 'right.sh': script });
      expect(scriptAdvice('./run.sh {config} {id}', folder)).to.deep.equal([
        './run.sh was saved for Windows: save it as UTF-8 without a byte order mark, with LF line ends.',
        './run.sh is not executable: chmod +x ./run.sh',
      ]);
      expect(scriptAdvice('bash right.sh {config} {id}', folder)).to.deep.equal([]);
    });
  });
});

describe('grade: the folder of a course', () => {
  after(stopEverything);

  it('has a submission for each folder and each link, and names archives that nobody unpacked', () => {
    const folder = folderWith({
      ...{ 'g10/a': '', 'g2/a': '', '__MACOSX/a': '', '.git/a': '', 'results/a': '' },
      ...{ 'g2.zip': '', 'g3.zip': '', 'roster.csv': '' },
    });
    symlinkSync(temporaryFolder(), join(folder, 'linked'));
    symlinkSync('no/such', join(folder, 'lost'));
    mkdirSync(Buffer.concat([Buffer.from(folder), Buffer.from('/Müller', 'latin1')]));
    const { submissions, archives } = courseIn(folder, join(folder, 'results'));
    expect(submissions.map(({ name }) => name)).to.deep.equal(['g2', 'g10', 'linked', 'lost', 'Müller']);
    expect(archives).to.deep.equal(['g3.zip']);
  });

  it('that has archives only is refused with what to do', () => {
    expect(() => courseIn(folderWith({ 'g1.zip': '' }), '/out')).to.throw(UsageError, 'unpack each archive');
  });
});
