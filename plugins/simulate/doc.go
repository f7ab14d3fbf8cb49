// Package simulate implements `ssmr-server plugin simulate`. It replays a recorded workload (see internal/trace)
// under two placement policies and compares the results.
//
//	report, err := simulate.Run(ctx, simulate.Config{
//	    Traces:    []string{"orders.trace"},
//	    Candidate: simulate.PolicyChoice{Policy: "./shop-policy", TableOptions: map[string]string{"shop.column": "tenant"}},
//	})
//	report.Print(os.Stdout)
//
// # The model
//
// A command is an autocommit statement or a whole transaction. It touches the partitions that hold its objects,
// including the objects that it creates. A command that touches only one partition costs a single log entry.
//
// As in the database, a range scan touches all partitions, with two exceptions. If the table's policy is static
// (hash or column) and the range fixes all hashed columns, the scan touches only their home partition. If the range
// fixes the key of a placement group, the scan touches only that group's partition.
//
// Each policy starts with empty partitions, and an object is placed when it is created. The objects that one
// command creates take one call per table and per 4096 objects. An object that predates the trace is placed when it
// is first touched, in a call that is not counted; only its key columns have values, and the others are NULL. An
// INSERT ... ON CONFLICT does not move an existing object. Objects removed by a range DELETE are still counted.
//
// Replace is called after an update sets one of its columns to a value that the trace recorded. The resulting moves
// happen immediately and ignore the tables' move budgets.
//
// A placement counts as a fallback if the call misses its deadline, or if the chosen partition does not exist, is
// closed or lacks a label that the table requires. The object then goes to its home partition, as under the hash
// policy. Partition capacities are ignored.
//
// Tables keep the placement groups that they had in the trace, unless the candidate's options placement.group and
// placement.group_name override them. A placement group is placed once, when its first object is created. Rebalance
// is called as often as in a real database, and its moves happen immediately.
//
// # Differences from a real database
//
// Policies see current partition statistics, whereas a database reports values that are several seconds old. Home
// partitions come from a hash of the key's text form, so the distribution matches the database but an individual
// object's home may differ. Session hints are not recorded in traces.
package simulate
