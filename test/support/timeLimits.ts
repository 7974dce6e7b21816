// Tests share the machine, so by default they wait for their conditions however long that takes; see `timeLimit` in
// lab/cluster/waiting.ts. The nightly job of real servers has the machine for itself, and turns the limits on.
process.env['SURFSTORE_TIME_LIMITS'] ??= 'off';
