import { expect } from 'chai';
import { defaultConditions } from '../../../lab/sim/conditions.js';
import { allScenarios, playScenario, scenariosUnder } from '../../../lab/sim/scenarios/index.js';

const scenarios = scenariosUnder(defaultConditions);

describe('scenarios on the simulator', () => {
  it('have unique names', () => {
    expect(new Set(allScenarios.map(({ name }) => name)).size).to.equal(allScenarios.length);
  });

  it('give the same events for the same seed', async () => {
    for (const scenario of scenarios.slice(-8)) {
      const first = await playScenario(scenario, 5);
      const second = await playScenario(scenario, 5);
      expect(second.traceHash, scenario.name).to.equal(first.traceHash);
    }
  });

  it('inject no fault while the first leader has still to promote a server', async () => {
    // Under this seed the first leader has not heard from server 0, and is cut off after its first commit.
    const [scenario] = allScenarios.filter(({ name }) => name === 'sessions: a retry on other servers');
    const lines: string[] = [];
    const { violation } = await playScenario(scenario, 130_962_094, (line) => lines.push(line));
    expect(lines.join('\n')).to.include('{"id":0,"isVoter":true,"directory":null}');
    expect(violation).to.equal(null);
  });

  it('fail when an expectation is not met', async () => {
    const { violation } = await playScenario(
      {
        name: 'test: a wrong expectation',
        shows: 'nothing',
        setup: { servers: [3] },
        async play(stage) {
          await stage.commit(3);
          stage.cut(await stage.leader());
          await stage.until('a cut leader is heard', () => false, 1_000);
        },
      },
      1,
    );
    expect(violation?.rule).to.equal('a cut leader is heard');
    expect(violation?.lastEvents).to.have.length(60);
  });
});
