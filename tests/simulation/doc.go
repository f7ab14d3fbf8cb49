// Command simulation is a deterministic simulation of a whole cluster. It runs the oracle, the partitions and the
// transaction coordinators on a single thread of control, with a simulated network, clock and scheduler. The same
// seed always produces the same run. Run it first after any change to the protocol:
//
//	go run ./tests/simulation -seed 1 -schedules 1000
//	go run ./tests/simulation -seed 5000 -schedules 0 -duration 10m
//	go run ./tests/simulation -seed 592 -schedules 1 -v   # print a trace of the run
//	go run ./tests/simulation -plan tests/simulation/testdata/x.json
//
// If a seed fails, its plan is minimised by removing clients, transactions, operations and faults for as long as it
// still fails. The minimised run is printed as a trace. The -save flag writes the minimised plan to a file, which
// becomes a regression test when added to testdata.
//
// # Real and simulated components
//
// The simulation uses the real state machines of the oracle and the partitions (oracle/state, partitions/state) on
// in-memory stores, the real command encodings, and the real core of the coordinator (partitions/twophase).
//
// Components that depend on goroutines and clocks are reimplemented on top of the same commands. These are the
// oracle's driver of moves and slot splits, the partition client (sequence numbers, retries, transactions, snapshots), transaction
// recovery, and a small executor that follows object locations and buffers a session's writes.
//
// Replication is modelled. Each Raft group has one log, which two replicas apply at their own pace, one entry at a
// time or in batches. Leaders change. A proposal may be lost, or it may be applied although its response is lost.
// Messages are lost, delayed or duplicated, and netsplits cut nodes off from each other. Nodes crash at any time,
// including between any two steps of a coordinator. A replica restarts from its stored state, from an older state,
// or from the state of another replica. Splits give partitions to new Raft groups at any time (raft_group_split.go).
//
// # Checks
//
//   - The clients' history is strictly serializable. Package checker verifies this for objects that are never
//     deleted, and a search for a serial order verifies it for all objects.
//   - Replicas that have applied the same log hold the same bytes.
//   - Each object is in at most one partition, and local indexes match their objects.
//   - The constraints in constraint.go hold: orders and unique index entries correspond one to one, and each line
//     has its order.
//   - Following rows (following.go) are in one placement group, that of their parent, however often they are re-parented.
//   - All copies of the reference table are equal, and no read of a copy is stale (reference_table.go).
//   - Everything finishes after the faults end: no statement hangs, no transaction stays prepared, no lock is held,
//     and no outgoing move remains.
package main
