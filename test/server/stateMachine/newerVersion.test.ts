import { expect } from 'chai';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { NewerVersionError } from '../../../src/server/stateMachine/statePart.js';

describe('ServiceState: what a newer version wrote', () => {
  function apply(command: string): unknown {
    return new ServiceState().apply({ term: 1, index: 812, kind: 'command', command });
  }

  it('does not skip a command of an unknown type', () => {
    for (const command of ['{"type":"kvSwap","keys":["a","b"]}', '{"key":"a","type":"toString"}'])
      expect(() => apply(command), command).to.throw(NewerVersionError, 'a newer version wrote entry 812');
  });

  it('treats any other text that is not a command as a no-op', () => {
    for (const command of ['', 'x', '{', 'null', '[]', '{}', '{"type":7}', '{"type":"kvPut"}', '"kvSwap"'])
      expect(apply(command), command).to.equal('none');
  });

  it('does not load a snapshot with an unknown record', () => {
    expect(() => new ServiceState().load().add('[{"lease":["a",7]}]')).to.throw(
      NewerVersionError,
      'start the newer version',
    );
  });
});
