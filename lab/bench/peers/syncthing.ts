import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../cluster/ports.js';
import { Program } from '../../cluster/program.js';
import { temporaryFolder } from '../../cluster/cluster.js';

/** Turns off everything that would contact another host. */
const OFFLINE = {
  globalAnnounceEnabled: false,
  localAnnounceEnabled: false,
  relaysEnabled: false,
  natEnabled: false,
  crashReportingEnabled: false,
  startBrowser: false,
  setLowPriority: false,
  stunKeepaliveStartS: 0,
  autoUpgradeIntervalH: 0,
  urAccepted: -1,
};

/** Starts one Syncthing for each folder, on loopback, with the same delay after a change as our client. */
export async function startSyncthing(folders: readonly string[]): Promise<Program[]> {
  const ports = await freePorts(folders.length);
  const devices = folders.map((folder, at) => {
    const home = temporaryFolder();
    execFileSync('syncthing', ['generate', '--home', home, '--no-default-folder', '--skip-port-probing'], {
      stdio: 'pipe',
    });
    const id = execFileSync('syncthing', ['serve', '--home', home, '--device-id'], {
      encoding: 'utf8',
    }).trim();
    return { folder, home, id, address: `tcp://127.0.0.1:${ports[at] ?? 0}` };
  });
  return devices.map(({ folder, home, address: listenAddress }) => {
    const options = Object.entries({ ...OFFLINE, listenAddress, reconnectionIntervalS: 5 });
    writeFileSync(
      join(home, 'config.xml'),
      `<configuration version="36">
  <folder id="tree" path="${folder}" type="sendreceive" rescanIntervalS="3600" fsWatcherEnabled="true" fsWatcherDelayS="2">
    ${devices.map(({ id }) => `<device id="${id}"/>`).join('')}
  </folder>
  ${devices.map(({ id, address }) => `<device id="${id}"><address>${address}</address></device>`).join('')}
  <gui enabled="false"/>
  <options>${options.map(([name, value]) => `<${name}>${value}</${name}>`).join('')}</options>
</configuration>`,
    );
    // With STMONITORED, this process does the work instead of supervising a child.
    const env = { STMONITORED: 'yes', STNOUPGRADE: '1' };
    return new Program(['syncthing', 'serve', '--home', home, '--no-browser'], { env });
  });
}
