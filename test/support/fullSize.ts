/** Tests that only need to cross a limit lower that limit, except when `.ci/nightly` runs them with this variable. */
export const IS_FULL_SIZE = process.env['SURFSTORE_FULL_SIZE'] === '1';
