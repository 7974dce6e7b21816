import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { chmodSync, chownSync, copyFileSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { CertificateFolder } from '../../../../src/certs/certificateFolder.js';
import { endOf, isVouchedFor } from '../../../../src/config/tlsFiles.js';
import { certificatesIn } from '../../../../src/wire/net/pem.js';
import { DAY_MS, errorOf, removeFolders, TestFolder } from './folders.js';

/** For each authority in ca.crt, whether the certificate is from it. */
function vouching(folder: TestFolder): boolean[] {
  return certificatesIn(folder.text('ca')).map((authority) => isVouchedFor(folder.certificate, authority));
}

describe('making certificates', () => {
  afterEach(removeFolders);

  it('gives servers three files, without the key of the authority, and keeps keys private', async () => {
    const folder = await TestFolder.filled();
    expect(readdirSync(folder.path).sort()).to.deep.equal(['ca.crt', 'tls.crt', 'tls.key']);
    expect(folder.text('ca') + folder.text('certificate')).not.to.include('PRIVATE');
    expect(readFileSync(folder.caKey, 'utf8')).not.to.include(folder.text('key'));
    for (const key of [folder.caKey, folder.paths.key]) expect(statSync(key).mode & 0o077).to.equal(0);
  });

  it('satisfies the strict rules of OpenSSL, which Python applies since 3.13', async function () {
    const { paths } = await TestFolder.filled();
    const rules = [
      '-x509_strict',
      '-auth_level',
      '2',
      '-purpose',
      'sslserver',
      '-verify_hostname',
      'localhost',
    ];
    const run = spawnSync('openssl', ['verify', ...rules, '-CAfile', paths.ca, paths.certificate], {
      encoding: 'utf8',
    });
    if (run.error !== undefined) this.skip();
    expect(run.stdout + run.stderr).to.equal(`${paths.certificate}: OK\n`);
  });

  it('names each host once, as verifiers spell it', async () => {
    const folder = TestFolder.empty();
    const given = ['Bücher.example.', 'db_1', '10.0.0.7', '[2001:DB8:0::1]', 'fe80::1%eth0', 'LOCALHOST'];
    const names = [
      'xn--bcher-kva.example',
      'db_1',
      '10.0.0.7',
      '2001:db8::1',
      'fe80::1',
      'localhost',
      '127.0.0.1',
      '::1',
    ];
    expect((await folder.create(given, 1)).hosts).to.deep.equal(names);
    expect(folder.certificate.checkIP('2001:db8::1')).to.equal('2001:db8::1');
    expect(folder.certificate.checkHost('xn--bcher-kva.example')).to.equal('xn--bcher-kva.example');
    expect((await folder.renew(given, 1)).hosts).to.deep.equal(names);
  });

  it('names an IPv6 address that ends in an IPv4 address', async () => {
    const { certificate } = await TestFolder.filled(['::ffff:10.0.0.7']);
    expect(certificate.checkIP('::ffff:10.0.0.7')).to.equal('::ffff:10.0.0.7');
  });

  it('refuses an invalid host name before it writes anything', async () => {
    const folder = TestFolder.empty();
    for (const host of ['a:9001', 'https://a', 'a b', 'a,b', ''])
      expect((await errorOf(() => folder.create([host], 1))).message).to.include(
        'neither the name of a host',
      );
    await folder.create([], 1);
  });

  it('never replaces a key: not when it is run twice, and not for another directory', async () => {
    const folder = await TestFolder.filled();
    const keys = (): string[] => [folder.text('key'), readFileSync(folder.caKey, 'utf8')];
    const before = keys();
    const other = new CertificateFolder(`${folder.path}2`, folder.caKey);
    for (const again of [folder, other])
      expect((await errorOf(() => again.create([], 1))).message).to.include(
        'exists, and nothing was changed',
      );
    await folder.renew([], 1);
    expect(keys()).to.deep.equal(before);
  });

  it('renews for the new hosts and the earlier ones, from the same authority', async () => {
    const folder = await TestFolder.filled(['old.example']);
    const ca = folder.text('ca');
    const { serialNumber } = folder.certificate;
    const { hosts } = await folder.renew(['new.example'], 90);
    expect(hosts).to.include.members(['old.example', 'new.example']);
    expect(folder.certificate.serialNumber).not.to.equal(serialNumber);
    expect(folder.text('ca')).to.equal(ca);
    expect(vouching(folder)).to.deep.equal([true]);
  });

  it('makes a lost directory again, so that clients keep their ca.crt', async () => {
    const folder = await TestFolder.filled();
    const ca = folder.text('ca');
    const key = folder.text('key');
    rmSync(folder.path, { recursive: true });
    await folder.renew([], 1);
    expect(folder.text('ca').trim()).to.equal(ca.trim());
    expect(folder.text('key')).not.to.equal(key);
  });

  it('makes no certificate that outlasts its authority', async () => {
    const old = await TestFolder.filled([], Date.now() - 3640 * DAY_MS);
    await new CertificateFolder(old.path, old.caKey).renew([], 365);
    expect(endOf(old.certificate)).to.equal(endOf(certificatesIn(old.text('ca'))[0]));
    const later = new CertificateFolder(old.path, old.caKey, Date.now() + 11 * DAY_MS);
    expect((await errorOf(() => later.renew([], 1))).message).to.match(/the authority expired .* --new-ca/);
  });

  it('refuses an authority that was made with the clock ahead', async () => {
    const early = await TestFolder.filled([], Date.now() + 3 * DAY_MS);
    const { message } = await errorOf(() => new CertificateFolder(early.path, early.caKey).renew([], 1));
    expect(message).to.match(/valid only from .* --new-ca/);
  });

  it('makes certificates of servers and clients that last as long as their authority', async () => {
    const folder = TestFolder.empty();
    for (const issued of [await folder.create([]), await folder.issueClient('kube', `${folder.path}-kube`)])
      expect(issued.endsAt).to.deep.equal(issued.authorityEndsAt);
    expect(endOf(folder.certificate)).to.be.above(Date.now() + 3_640 * DAY_MS);
  });

  it('gives a certificate exactly the length that was asked for, also after a renewal', async () => {
    const folder = TestFolder.empty();
    const days = (): number =>
      (endOf(folder.certificate) + 1_000 - Date.parse(folder.certificate.validFrom)) / DAY_MS;
    await folder.create([], 825);
    expect(days()).to.equal(825);
    await folder.renew([]);
    expect(days()).to.equal(825);
    await folder.renew([], 1);
    expect(endOf(folder.certificate)).to.be.above(Date.now() + DAY_MS / 2);
  });

  it('keeps the owner and the mode of the files when root renews them', async function () {
    if (process.getuid?.() !== 0) this.skip();
    const folder = await TestFolder.filled();
    const { certificate, key, ca } = folder.paths;
    for (const path of [certificate, ca]) {
      chownSync(path, 1234, 5678);
      chmodSync(path, 0o644);
    }
    rmSync(key);
    const umask = process.umask(0o027);
    await folder
      .addAuthority()
      .then(() => folder.renew([]))
      .finally(() => process.umask(umask));
    const found = [certificate, ca, key].map((path) => statSync(path));
    expect(found.map(({ uid, gid, mode }) => `${uid}:${gid} ${(mode & 0o777).toString(8)}`)).to.deep.equal([
      '1234:5678 644',
      '1234:5678 644',
      '1234:5678 600',
    ]);
  });

  it('drops a host on request', async () => {
    const folder = await TestFolder.filled(['old.example', 'kept.example']);
    const { hosts } = await folder.renew([], undefined, ['OLD.example']);
    expect(hosts).to.include('kept.example').and.not.include('old.example');
  });

  it('adds the host of a member with the authority that the servers trust already', async () => {
    const folder = await TestFolder.filled();
    await folder.addAuthority();
    await folder.prepareHosts(['new.example'], [])?.();
    expect(folder.certificate.checkHost('new.example')).to.equal('new.example');
    expect(vouching(folder)).to.deep.equal([true, false]);
  });

  it('rolls to a new authority in three steps, and only in their order', async () => {
    const folder = await TestFolder.filled();
    const oldKey = readFileSync(folder.caKey, 'utf8');
    await folder.addAuthority();
    expect(vouching(folder)).to.deep.equal([true, false]);
    expect((await errorOf(() => folder.dropOldAuthorities())).message).to.include(
      'still from an old authority',
    );
    await folder.renew([], 1);
    expect(vouching(folder)).to.deep.equal([false, true]);
    expect(folder.dropOldAuthorities()).to.equal(1);
    expect(vouching(folder)).to.deep.equal([true]);
    expect(readFileSync(folder.caKey, 'utf8')).to.include(oldKey);
  });

  it("does not sign with another cluster's key, and gets over a lost key with a new authority", async () => {
    const folder = await TestFolder.filled();
    const other = await TestFolder.filled();
    copyFileSync(other.caKey, folder.caKey);
    expect((await errorOf(() => folder.renew([], 1))).message).to.include(
      'lacks the key of the last authority',
    );
    rmSync(folder.caKey);
    expect((await errorOf(() => folder.renew([], 1))).message).to.match(/--ca-key, or .* --new-ca/);
    await folder.addAuthority();
    await folder.renew([], 1);
    expect(vouching(folder)).to.deep.equal([false, true]);
  });
});
