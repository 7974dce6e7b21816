import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import { expect } from 'chai';
import { ConfigError } from '../../../../src/config/clusterFile.js';
import { digestOfToken } from '../../../../src/util/tokenDigest.js';
import {
  digestLineOf,
  isAtLeast,
  problemOfRecord,
  parseTokens,
  watchedTokens,
} from '../../../../src/config/tokensFile.js';
import { WatchedFiles } from '../../../../src/config/watchedFiles.js';
import { until } from '../../../../lab/cluster/waiting.js';

const ONE = 's3cret-one-0123456789';
const TWO = 's3cret-two-0123456789';
const PEER = `peer ${ONE} servers\n`;

describe('files of secrets', () => {
  let folder: string;
  let file: string;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'surfstore-tokens-'));
    file = join(folder, 'tokens');
  });
  afterEach(() => {
    mock.restoreAll();
    rmSync(folder, { recursive: true });
  });

  describe('the file of tokens', () => {
    it('gives each token its level and name, and the first of level peer to send', () => {
      const text = `# Ours\n\npeer *\n PEER\t${ONE}  # new\npeer ${TWO} the old  one`;
      const tokens = parseTokens(text, 'tokens');
      expect(tokens.holderOf(ONE)).to.deep.include({ level: 'peer', grants: [], name: 'line 4' });
      expect(tokens.holderOf(TWO)).to.deep.include({ level: 'peer', grants: [], name: 'the old one' });
      expect(tokens.peerToken).to.equal(ONE);
      for (const other of ['', '*', ONE.toUpperCase(), ONE.slice(1)])
        expect(tokens.holderOf(other)).to.equal(undefined);
    });

    it('admits the token of a digest, and not the digest', () => {
      const digest = digestOfToken(TWO);
      for (const permissions of ['write', 'write:keys=a/,read:files=*']) {
        const record = { digest, name: 'my laptop', permissions, expires_at: Date.UTC(2999, 0) };
        const tokens = parseTokens(PEER + digestLineOf(record), 'tokens');
        expect(tokens.holderOf(TWO)?.name).to.equal('my laptop');
        expect(tokens.holderOf(digest)).to.equal(undefined);
        expect(tokens.lines[1]).to.include({ digest, permissions, expiresAt: record.expires_at });
      }
    });

    it('is compared without the lines of clients that the cluster has imported or revoked', () => {
      const digestOf = (text: string, isInCluster: boolean): string =>
        parseTokens(text, 'tokens').digest(() => isInCluster);
      expect(digestOf(`${PEER}read ${TWO}`, true)).to.equal(digestOf(PEER, true));
      expect(digestOf(`${PEER}read ${TWO}`, false)).not.to.equal(digestOf(PEER, false));
      expect(digestOf(`${PEER}peer ${TWO}`, true)).not.to.equal(digestOf(PEER, true));
    });

    it('gives the level backup to operate, and neither to write nor write to it', () => {
      expect([isAtLeast('operate', 'backup'), isAtLeast('backup', 'read')]).to.deep.equal([true, true]);
      expect([isAtLeast('write', 'backup'), isAtLeast('backup', 'write')]).to.deep.equal([false, false]);
      const holder = parseTokens(`${PEER}write *\nbackup ${TWO}`, 'tokens').holderOf(TWO);
      expect([holder?.level, holder?.grants.length]).to.deep.equal(['backup', 2]);
    });

    it('checks the name and the permissions of a token of the cluster', () => {
      expect(problemOfRecord({ name: '', permissions: 'read:keys=a/' })).to.equal(undefined);
      for (const permissions of ['peer', 'PEER', 'open', '', 'cert:read', 'read,sha256', 'read:keys=a b'])
        expect(problemOfRecord({ name: 'a', permissions }), permissions).to.be.a('string');
      for (const name of ['a\nb', ' a', 'a #b', 'x'.repeat(65), '\ud800'])
        expect(problemOfRecord({ name, permissions: 'read' }), name).to.be.a('string');
    });

    it('lets a holder do all that everybody may', () => {
      const tokens = parseTokens(`${PEER}write *\nread ${TWO}`, 'tokens');
      expect([tokens.everybody.level, tokens.holderOf(TWO)?.level]).to.deep.equal(['write', 'write']);
      expect(parseTokens(PEER, 'tokens').everybody.level).to.equal('open');
    });

    it('is read with any line ends, and refused in another encoding', () => {
      const text = `${PEER}read ${TWO} Zoë`;
      const saved = [
        Buffer.from(`\ufeff${text.replace('\n', '\r\n')}\r\n`),
        Buffer.from(text.replace('\n', '\r')),
      ];
      for (const bytes of saved) {
        writeFileSync(file, bytes);
        const tokens = watchedTokens(file).current;
        expect([tokens.peerToken, tokens.holderOf(TWO)?.name]).to.deep.equal([ONE, 'Zoë']);
      }
      writeFileSync(file, text, 'latin1');
      expect(() => watchedTokens(file)).to.throw(ConfigError, `${file} is not UTF-8`);
    });

    const refused: readonly (readonly [string, string, string])[] = [
      ['nothing but a comment', '# peer *', 'tokens has no tokens'],
      ['no peer', `operate ${ONE}`, 'tokens has no token of level peer'],
      ['a token alone', `${PEER}${TWO}`, 'tokens:2: a line is "LEVEL TOKEN NAME"'],
      ['the level open', `${PEER}open ${TWO}`, 'its level is monitor, read, backup, write, operate or peer'],
      ['the digest of a peer', `peer,sha256=${digestOfToken(ONE)}`, 'cannot be a digest'],
      ['the digest of a certificate', `${PEER}cert:read,sha256=${digestOfToken(TWO)}`, 'cannot be a digest'],
      ['a token in place of a digest', `${PEER}read,sha256=${TWO}`, '64 lowercase hexadecimal'],
      ['* in place of a digest', `${PEER}read,sha256=*`, '64 lowercase hexadecimal'],
      ['a token and its digest', `${PEER}read,sha256=${digestOfToken(ONE)}`, 'line 1 has the same token'],
      ['backups for everybody', `${PEER}backup *`, 'cannot have the level backup'],
      ['a level alone', `${PEER}read # ${TWO}`, 'tokens:2: the token is missing'],
      ['a token twice', `${PEER}read ${ONE}`, 'tokens:2: line 1 has the same token'],
      ['* twice', 'peer *\nread *', 'tokens:2: line 1 has the same token'],
      ['quotes', `peer "${ONE}"`, 'tokens:1: write the token without quotes'],
      ['the word of the example', 'peer TOKEN servers', 'tokens:1: put a secret in place'],
      ['an invisible character', `peer ${ONE}\u200b`, 'visible characters of ASCII'],
      ['name and token swapped', `${PEER}read laptop ${TWO}`, 'tokens:2: a token needs at least 16'],
      ['an empty variable', `${PEER}operate  admin`, 'tokens:2: a token needs at least 16'],
      [
        'an unexpanded variable',
        `${PEER}read $K8S_OPERATOR_TOKEN laptop`,
        'tokens:2: the token is the name of a shell',
      ],
      [
        'permissions after the token',
        `${PEER}write ${TWO} keys=app-a/`,
        'tokens:2: the permissions and the expiry must',
      ],
      [
        'an expiry after the token',
        `${PEER}write ${TWO} expires=2030-01-01`,
        'tokens:2: the permissions and the expiry must',
      ],
      ['an expiry without a time', `${PEER}write,expires=soon ${TWO}`, 'tokens:2: write the expiry'],
      ['a monitor on the same line', `peer ${ONE} servers monitor ${TWO}`, 'tokens:1: the name holds'],
      ['a token as a name', `${PEER}read ${TWO} ${ONE}`, 'tokens:2: the name holds a token'],
      ['two lines joined', `peer ${ONE} servers read ${TWO} laptop`, 'tokens:1: the name holds'],
    ];
    for (const [what, text, reason] of refused)
      it(`is refused with ${what}, without showing a token`, () => {
        expect(() => parseTokens(text, 'tokens'))
          .to.throw(ConfigError, reason)
          .with.property('message')
          .that.does.not.include('s3cret');
      });

    it('has no secrets to protect if its only line is "peer *"', () => {
      const texts = ['peer *', PEER, 'peer *\nread 0b9e7a41c2d84f6e9d3b laptop'];
      expect(texts.map((text) => parseTokens(text, 'tokens').hasSecrets)).to.deep.equal([false, true, true]);
    });

    it('refuses a name that an empty variable has left in the place of the token', () => {
      writeFileSync(file, `${PEER}operate  backup-administrator`);
      expect(() => watchedTokens(file)).to.throw(ConfigError, 'the token is missing');
    });

    it('refuses an expiry on a day that does not exist', () => {
      writeFileSync(file, `${PEER}read,expires=2030-02-31T00:00:00Z 0b9e7a41c2d84f6e9d3b laptop`);
      expect(() => watchedTokens(file)).to.throw(ConfigError, 'write the expiry as in');
    });

    it('warns of a guessable token, of "peer *", and when all users can read it', () => {
      writeFileSync(file, PEER, { mode: 0o640 });
      expect(watchedTokens(file).current.warnings).to.deep.equal([]);
      writeFileSync(file, 'peer *\nread some-secret-words laptop');
      chmodSync(file, 0o644);
      const { warnings } = watchedTokens(file).current;
      expect(warnings).to.have.length(3);
      expect(warnings.join())
        .to.include('chmod o-rw')
        .and.include(':2: a token of plain words')
        .and.include('remove "peer *"')
        .and.not.include('some-secret');
    });

    it('names the lines whose token is plain words or a repetition', () => {
      const tokens = ['0f3a9c51e7d24b68a1c5', 'backup-administrator', 'a'.repeat(32)];
      const text = tokens.map((token, at) => `peer ${token} server${at}`).join('\n');
      expect(parseTokens(text, 'tokens').guessableLines).to.deep.equal([2, 3]);
    });
  });

  describe('watched files', () => {
    function watched(...paths: string[]): {
      files: WatchedFiles<string>;
      events: string[];
      stop: () => void;
    } {
      const files = new WatchedFiles(paths, (contents) => {
        if (contents.join() === 'bad') throw new ConfigError('it is bad');
        return contents.join();
      });
      const events: string[] = [];
      const stop = files.watch({
        changed: (value) => events.push(value),
        unusable: (reason) => events.push(`unusable: ${reason}`),
      });
      return { files, events, stop };
    }

    it('are refused at the start when they are missing, a directory, or too large', () => {
      expect(() => watched(file)).to.throw(ConfigError, `cannot read ${file}: there is no such file`);
      expect(() => watched(folder)).to.throw(ConfigError, 'it is a directory');
      writeFileSync(file, Buffer.alloc(1024 * 1024 + 1));
      expect(() => watched(file)).to.throw(ConfigError, 'larger than 1 MiB');
    });

    it('are read every 5 s, and change when a link is swapped for a file of the same size and time', async () => {
      const interval = mock.method(globalThis, 'setInterval');
      for (const version of ['old', 'new']) {
        mkdirSync(join(folder, version));
        writeFileSync(join(folder, version, 'key'), version);
        utimesSync(join(folder, version, 'key'), 0, 0);
        symlinkSync(version, join(folder, `to-${version}`));
      }
      writeFileSync(file, 'same');
      const { files, events, stop } = watched(file, join(folder, 'to-old', 'key'));
      const [tick, periodMs] = interval.mock.calls[0]?.arguments ?? [];
      expect(periodMs).to.equal(5_000);
      renameSync(join(folder, 'to-new'), join(folder, 'to-old'));
      tick?.();
      await until('the change is told', () => events.length > 0, 60_000);
      await files.check();
      stop();
      expect([files.current, events]).to.deep.equal(['same,new', ['same,new']]);
    });

    it('keep their value while they are unusable or gone, and tell each problem once', async () => {
      writeFileSync(file, 'good');
      const { files, events, stop } = watched(file);
      for (const change of [() => writeFileSync(file, 'bad'), () => rmSync(file)]) {
        change();
        await files.check();
        await files.check();
        expect(files.current).to.equal('good');
      }
      writeFileSync(file, 'good');
      await files.check();
      await files.check();
      stop();
      const gone = `unusable: cannot read ${file}: there is no such file`;
      expect(events).to.deep.equal(['unusable: it is bad', gone, 'good']);
    });
  });
});
