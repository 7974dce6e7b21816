import { expect } from 'chai';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { copyFileSync, cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { serverCertificate } from '../../../../src/certs/issuing.js';
import { credentialsOf } from '../../../../src/client/cluster/credentials.js';
import { ConfigError } from '../../../../src/config/clusterFile.js';
import { defaultOptions, validateOptions } from '../../../../src/config/options.js';
import { endOf, flawOf, watchTlsFiles } from '../../../../src/config/tlsFiles.js';
import { until } from '../../../../lab/cluster/waiting.js';
import { DAY_MS, issueThroughIntermediate, removeFolders, TestFolder } from './folders.js';

const asOnWindows = (text: string): Buffer => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`);

describe('the files of --tls', () => {
  afterEach(removeFolders);

  it('are needed for --tls-only', () => {
    expect(() => validateOptions({ ...defaultOptions, tlsOnly: true })).to.throw(
      '--tls-only needs --tls DIR',
    );
  });

  it('are read as Windows saves them, and tell when the certificate ends', async () => {
    const folder = await TestFolder.filled();
    const endsAt = endOf(folder.certificate);
    for (const name of ['certificate', 'key', 'ca'] as const)
      writeFileSync(folder.paths[name], asOnWindows(`a comment\n${folder.text(name)}`));
    expect(watchTlsFiles(folder.path, 'localhost').current).to.include({ endsAt });
  });

  it('are refused with the file and the reason', async () => {
    const good = await TestFolder.filled();
    const other = await TestFolder.filled();
    const locked = { type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'secret' } as const;
    for (const [name, content, reason] of [
      ['certificate', '', 'tls.crt holds no certificate'],
      ['certificate', good.certificate.raw, 'if it is DER, convert it to PEM'],
      [
        'ca',
        good.text('ca') + other.text('ca').slice(0, 200),
        'ca.crt is damaged or incomplete in its certificate number 2',
      ],
      ['ca', undefined, 'ca.crt: there is no such file; it must hold the root certificate'],
      ['key', good.text('certificate'), 'tls.key holds no private key'],
      ['key', createPrivateKey(good.text('key')).export(locked), 'tls.key is protected by a passphrase'],
      ['key', other.text('key'), 'tls.key is not the key of the first certificate'],
    ] as const) {
      const { path, paths } = TestFolder.empty();
      cpSync(good.path, path, { recursive: true });
      if (content === undefined) rmSync(paths[name]);
      else writeFileSync(paths[name], content);
      expect(() => watchTlsFiles(path, 'localhost')).to.throw(ConfigError, reason);
    }
  });

  it('may have a flaw at the start, which is named', async () => {
    const folder = await TestFolder.filled();
    const ended = await TestFolder.filled([], Date.now() - 31 * DAY_MS);
    const flawIn = async ({ path }: TestFolder, host = 'localhost'): Promise<string | undefined> =>
      (await flawOf(watchTlsFiles(path, host).current, host))?.reason;
    expect(await flawIn(folder)).to.equal(undefined);
    expect(await flawIn(folder, 'db.example')).to.match(/db.example.* DNS:localhost/);
    expect(await flawIn(ended)).to.include('has expired; renew it');
    copyFileSync(ended.paths.ca, folder.paths.ca);
    expect(await flawIn(folder)).to.include('check ca.crt');
  });

  for (const host of ['localhost', 'known.by.another.name'])
    it(`of ${host} stay in use when ca.crt is replaced by the intermediate alone`, async () => {
      const folder = await TestFolder.filled();
      const intermediate = await issueThroughIntermediate(folder);
      const root = folder.text('ca');
      const files = watchTlsFiles(folder.path, host);
      writeFileSync(folder.paths.ca, intermediate);
      await files.check();
      expect(files.current.ca).to.equal(root);
      expect(files.problem).to.include('it must hold the root certificate');
      writeFileSync(folder.paths.ca, intermediate + root);
      await files.check();
      expect([files.current.ca, files.problem]).to.deep.equal([intermediate + root, undefined]);
    });

  it('are tried again until a certificate that is not valid yet has become valid', async () => {
    const folder = await TestFolder.filled();
    const early = await TestFolder.filled();
    const files = watchTlsFiles(folder.path, 'localhost');
    const authority = {
      certificate: new X509Certificate(early.text('ca')),
      key: createPrivateKey(readFileSync(early.caKey)),
    };
    const validity = { notBefore: new Date(Date.now() + 2_000), notAfter: new Date(Date.now() + DAY_MS) };
    const key = createPrivateKey(early.text('key'));
    writeFileSync(early.paths.certificate, await serverCertificate(authority, key, ['localhost'], validity));
    cpSync(early.path, folder.path, { recursive: true });
    const isInUse = async (): Promise<boolean> => {
      await files.check();
      return files.current.serial === early.certificate.serialNumber;
    };
    await until('the new certificate is in use', isInUse, 30_000);
    expect(Date.now()).to.be.at.least(Date.parse(early.certificate.validFrom));
  });

  it('stay in use while the new ones have a flaw', async () => {
    const folder = await TestFolder.filled();
    const other = await TestFolder.filled();
    const files = watchTlsFiles(folder.path, 'localhost');
    for (const name of ['certificate', 'key'] as const) copyFileSync(other.paths[name], folder.paths[name]);
    await files.check();
    expect(files.current.serial).not.to.equal(other.certificate.serialNumber);
    copyFileSync(other.paths.ca, folder.paths.ca);
    await files.check();
    expect(files.current).to.include({ serial: other.certificate.serialNumber, ca: other.text('ca') });
  });
});

describe('the credentials of a client', () => {
  afterEach(removeFolders);

  it('take a token without its line break, and never show one that is wrong', () => {
    expect(credentialsOf({ token: 'secret\r\n', ca: '' }).token?.()).to.equal('secret');
    expect(credentialsOf({ token: '', ca: '' })).to.include({ token: undefined, ca: undefined });
    expect(() => credentialsOf({ token: 'write secret laptop' })).to.throw(
      ConfigError,
      /^the option token has a space(?!.*secret)/,
    );
  });

  it('reload the CA file, and keep the last valid one', async () => {
    const folder = await TestFolder.filled();
    const other = await TestFolder.filled();
    const { ca } = credentialsOf({ ca: folder.paths.ca });
    const first = folder.text('ca');
    writeFileSync(folder.paths.ca, other.text('ca').slice(0, 100));
    expect(ca?.()).to.equal(first);
    writeFileSync(folder.paths.ca, asOnWindows(other.text('ca')));
    expect(ca?.().replaceAll('\r', '')).to.equal(other.text('ca'));
    expect(credentialsOf({ ca: first }).ca?.()).to.equal(first);
  });

  it('say what is wrong with the authority, without showing a key', async () => {
    const folder = await TestFolder.filled();
    expect(() => credentialsOf({ ca: folder.path })).to.throw(
      ConfigError,
      /cannot be read \(EISDIR\); give the file ca.crt/,
    );
    expect(() => credentialsOf({ ca: folder.paths.key })).to.throw(
      ConfigError,
      'tls.key holds no certificate',
    );
    expect(() => credentialsOf({ ca: folder.text('key') })).to.throw(ConfigError, /^(?!.*PRIVATE)/);
  });
});
