// Package testcluster runs whole nodes, from the wire protocol down to Pebble, in the virtual time of testing/synctest.
// Waiting costs no real time, and the machine's load cannot cause a timeout.
//
//	testcluster.Run(t, func(t *testing.T) {
//		c := testcluster.Start(t, 3)
//		harness.MustExec(t, harness.Connect(t, c.Nodes[0]), "CREATE TABLE t (id int PRIMARY KEY)")
//		c.Leader(1).Kill()
//		c.Settle()
//	})
//
// A Cluster is a harness.Cluster on another harness.Platform, so nodes are configured, started, killed and joined as real
// processes are, and harness.Faults fails their disks. Cluster adds Network, PauseAt, Schedule, TornPages and Settle.
//
// # The model
//
// Computation takes no time. Messages and syncs do, so a client that runs statements in a loop lets time pass. Its cost is
// still that of its statements: limit a workload by their number, let it sleep, or call Network.SetClientRoundTrip.
//
// Data directories are real, but nothing waits for the stores' files to reach the disk. A crash takes no time, and
// leaves the directory as it was at that instant. The dead node can still finish or remove a file elsewhere, such as one
// of a backup. A stalled or failing disk affects the stores' durable commits (see storage.SyncGate).
//
// A suspended node neither communicates nor syncs, but its timers keep running, and it reacts to SIGTERM.
// Plugins, memory limits, jumps of the
// system clock, damaged table files and clients in other processes need package harness.
//
// # Rules
//
// When a test ends, its clients are disconnected. The test fails unless the running nodes then release all transactions, locks,
// snapshots and temporary objects.
//
// The order of goroutines stays random, so a test that fails only sometimes has found a race. Inside Run, a test cannot
// call t.Run, t.Parallel or synctest.Wait. A goroutine that waits for a sync.Mutex
// stops the clock, which Run reports. Use package sleeplock for a lock whose holder waits, and harness.CopyFrom
// instead of the driver's.
package testcluster
