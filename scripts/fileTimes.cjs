// Root hooks for a parallel run of mocha, in which they run once for each file. They append "SECONDS FILE" to the file
// that TEST_FILE_TIMES names. The time includes the loading of the test file.
const { appendFileSync } = require('node:fs');
const { relative } = require('node:path');
const { env, uptime } = require('node:process');

let startedAt = uptime();

exports.mochaHooks = {
  afterAll() {
    const { suites, tests } = this.test.parent;
    const [{ file }] = [...suites, ...tests];
    appendFileSync(env.TEST_FILE_TIMES, `${Math.round(uptime() - startedAt)} ${relative('.', file)}\n`);
    startedAt = uptime();
  },
};
