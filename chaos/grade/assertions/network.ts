import type { Assertion } from './assertion.js';

const paper = 'The RAFT paper: Section 1, 2, 4, 5, 8, and 11 are required reading';

/** The assertions on partitions and late messages. The assignment names only crashes, so their part has no points by default. */
export const networkAssertions: readonly Assertion[] = [
  network(
    'cut-off-read',
    'a leader that was cut off and replaced answers no read with old data',
    'section 8',
  ),
  network('higher-term', 'a leader steps down when an answer or a request has a higher term', 'section 5.1'),
  network('late-votes', 'a vote that arrives in a later term does not count', 'section 5.2'),
  network('repeated-append', 'an append that arrives again removes no newer entries', 'figure 2'),
  network('late-answer', 'a late answer confirms only the entries of its own append', 'section 5.3'),
  network('old-answer', 'the answer to an append of an earlier term confirms nothing', 'section 5.1'),
];

function network(id: string, title: string, place: string): Assertion {
  return { id, part: 'network', title, weight: 1, source: `${paper} (this is ${place})` };
}
