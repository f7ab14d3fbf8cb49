// Package trial implements EXPLAIN ALTER PLACEMENT POLICY. It compares a new version of a placement policy with the
// running one, and changes nothing.
//
// The unit of placement is a row, or a placement group if the table has any. A trial reads one row of each unit that
// the most recent sampled transactions used, and adds other rows of the policy's tables up to a fixed number. Both
// versions then place these rows as if they were new.
//
// The predicted single-partition share replays the sampled transactions with each unit in the partition that a version
// chose. Other accesses, such as those to global index entries, keep their recorded partitions unless they are
// portable (workload.Sample.IsPortable). The prediction ignores pins and the moves that Replace or Rebalance would
// request later.
package trial
