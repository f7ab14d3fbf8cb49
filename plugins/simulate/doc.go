// Package simulate implements `ssmr-server plugin simulate`. It replays a recorded workload (see internal/observe/trace)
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
// A command is an autocommit statement or a whole transaction. It touches the partitions that hold its rows and
// global index entries, including those that it creates and those that its foreign keys check. The server's counters
// and samples use the same definition.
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
// A placement group is placed once, when its first object is created. Rebalance is called as often as in a real
// database. Its moves happen immediately, up to the move budget of one interval.
//
// Without a baseline policy, each object is in the partition that the trace has for it, unless Config.Partitions is set.
// A table that keeps the policy auto has its rows and index entries in one partition, which also serves its scans.
//
// # Layouts
//
// A table keeps its recorded layout, unless options give it other placement groups, let it follow a foreign key or
// replicate it (layout.go). The recorded accesses to index entries remain valid for an unchanged layout. For another
// one, a translator derives the accesses that the database would make (command.go):
//
//   - A row's placement group comes from the values that the trace has shown for it and its parents (rows.go). If they
//     are missing, the row counts as a group of its own, and the report has a note.
//   - If the primary key does not start with the group's columns, an insert or delete also writes its index entry.
//     With local_to_group, an insert does not leave the row's partition for that. A generated UUID counts like a
//     client's, because a trace does not show defaults.
//   - A lookup by that key reads the entry, unless the row was used before or the command has already used its group.
//     All nodes share this knowledge, and never forget it.
//   - A unique index that contains the group's columns or the followed key is stored in the group.
//   - A search that fixes neither the group's columns nor the followed key touches all partitions, even in a join.
//   - A read of a reference table needs no partition of its own, and a write needs all of them.
//
// # Differences from a real database
//
// Policies see current partition statistics, whereas a database reports values that are several seconds old. Homes are
// those of the database, except for keys of user-defined types, the index entries that a new layout adds, traces of
// version 1, and with Config.Partitions. The distribution then still matches. Session hints, pins and require_column
// are not recorded, so a simulated policy may move groups that a database would keep in place.
package simulate
