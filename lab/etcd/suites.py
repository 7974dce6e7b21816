"""Runs an installed test suite against one server: suites.py PORT etcd3gw|tooz-grpc|tooz-gateway."""
import functools
import os
import sys
import unittest
from unittest import mock

import etcd3gw

HOST, PORT, SUITE = '127.0.0.1', int(sys.argv[1]), sys.argv[2]
# This test connects to a fixed port, and never calls the server.
OMITTED = ['test_connection_error_bad_host']
if SUITE == 'tooz-grpc':
    # With Debian's tenacity 8, python3-etcd3 0.12 raises a TypeError whenever it has to wait for a lock.
    OMITTED.append('test_get_lock_concurrency_locking_same_lock')


def etcd3gw_cases():
    # The import probes etcd's default port, and would skip all tests.
    with mock.patch('urllib3.PoolManager'):
        from etcd3gw.tests import test_etcd3gw
    test_etcd3gw.Etcd3Client = functools.partial(etcd3gw.Etcd3Client, HOST, PORT, api_path='/v3/')
    return [test_etcd3gw.TestEtcd3Gateway]


def tooz_cases(url):
    os.environ['TOOZ_TEST_URL'] = url
    # tooz 3.1 passes `api_path`, which etcd3gw 2.0 accepts only in its constructor.
    etcd3gw.client = etcd3gw.Etcd3Client
    from tooz.tests import test_coordination, test_partitioner
    return [test_coordination.TestAPI, test_partitioner.TestPartitioner]


cases = {
    'etcd3gw': etcd3gw_cases,
    'tooz-grpc': lambda: tooz_cases(f'etcd3://{HOST}:{PORT}'),
    'tooz-gateway': lambda: tooz_cases(f'etcd3+http://{HOST}:{PORT}?api_version=v3'),
}[SUITE]()
names_of = unittest.defaultTestLoader.getTestCaseNames
tests = [case(name) for case in cases for name in names_of(case) if name not in OMITTED]
result = unittest.TextTestRunner(warnings='ignore').run(unittest.TestSuite(tests))
if not result.wasSuccessful():
    sys.exit('failed: ' + ', '.join(test.id() for test, _ in result.failures + result.errors))
print(f'{result.testsRun - len(result.skipped)} passed, {len(result.skipped)} skipped')
