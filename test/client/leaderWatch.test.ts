import { expect } from 'chai';
import type { Attempt } from '../../src/client/cluster/failures.js';
import { LeaderWatch } from '../../src/client/cluster/leaderWatch.js';
import { ConnectionPool } from '../../src/client/cluster/pool.js';
import type { XmlRpcValue } from '../../src/wire/xmlrpc/index.js';
import { until } from '../support/xmlrpcServer.js';
import { leading, ScriptedCluster, type Reply, type Script } from './cluster.js';
import { useIdleClock } from '../support/idleClock.js';

const no: Reply = { value: new Map([['hasQuorum', false]]) };
const cutOff: Reply = {
  value: new Map<string, XmlRpcValue>([
    ['role', 'leader'],
    ['hasQuorum', false],
  ]),
};
const never = new Promise<never>(() => undefined);
let cluster: ScriptedCluster;
let pool: ConnectionPool;

/** Starts servers whose status is that of a script, and has an attempt at the first of them watched. */
async function watched(
  attempt: Promise<Attempt<string>>,
  ...scripts: readonly Script[]
): Promise<Attempt<string>> {
  cluster = await ScriptedCluster.of(...scripts);
  pool = new ConnectionPool();
  const [first] = cluster.servers;
  if (first === undefined) throw new Error('a cluster has a first server');
  return new LeaderWatch(cluster.servers, pool).over(first, attempt);
}

/** An attempt that succeeds once the other servers have been asked this often. */
async function answerAfter(questions: number): Promise<Attempt<string>> {
  const previous = cluster;
  await until(() => cluster !== previous && cluster.asked.length >= questions);
  return { value: 'late' };
}

describe('client: a server that is silent', () => {
  useIdleClock();
  afterEach(async () => {
    pool.close();
    await cluster.close();
  });

  it('is left as soon as another one leads', async () => {
    const outcome = await watched(never, 'silence', no, [no, no, leading]);
    expect(outcome)
      .to.have.property('failure')
      .that.includes({ leader: 2, remedy: 'retry', outcome: 'unknown', timedOut: true });
    expect(cluster.asked).not.to.include(0);
  });

  it('is left although others are silent, too, or gone', async () => {
    const outcome = await watched(never, 'silence', 'silence', 'absent', leading);
    expect(outcome).to.have.property('failure').that.includes({ leader: 3 });
  });

  it('is asked about ever more rarely while there is no majority', async () => {
    await watched(answerAfter(17), 'silence', no);
    expect(cluster.askedAt[16] - cluster.askedAt[15]).to.be.above(900);
  });

  it('keeps its calls while no other one leads a majority', async () => {
    expect(await watched(answerAfter(3), 'silence', no, cutOff)).to.deep.equal({ value: 'late' });
  });
});
