// Package client sends commands, reads and lock requests to the node that can serve them. It reaches every node, including its
// own, through rpc.Service (see Client.At). Packages commit and snapshot build their protocols on it.
//
// Concurrent calls whose contexts belong to one fanout.Round share one message per node. A call that a local replica serves
// leaves the round first, so that it does not delay the others.
//
// # Commands
//
// Each call executes its command at most once, however often the command is resent. The partition's response is
// returned as data: a rejection (command.Rejection), an Err if the statement failed, or the result. After a rejection
// or an Err, nothing has changed. A Go error means that there was no response. Its SQLSTATE describes the outcome:
//
//   - 40001: the command was not executed and never will be.
//   - 57P03: the same, because the partition had no leader for Config.LeaderTimeout.
//   - 40003: the outcome is unknown.
//
// A command that conflicts with a transaction's lock waits in the partition's lock queue. If the caller's context
// ends, the client spends up to Config.GracePeriod to learn the outcome. If the command was executed, its
// result is returned. If it is still waiting, it is canceled and the error reports that it had no effect (55P03 if
// a lock timeout ended the context, otherwise 40001).
//
// # Reads
//
// A read of specific objects or of key ranges is served from one snapshot of the partition. The local replica
// serves it if it is the leader or is known to be up to date with the leader. Otherwise the leader serves it. With
// MaxStaleness, any replica may. Nodes without a replica spread frequent reads of an idle Raft group over its replicas
// (see read_routing.go).
//
// Large results come in chunks. The node that holds the snapshot keeps a cursor, which expires if it stays idle. A
// read with PushdownExpr.OrderBy and a Limit returns a superset of the first rows. Only KeyOrder guarantees an order, so
// the caller must sort the rows that it merges. An aggregating read may return the same GROUP BY key several times,
// and the caller must merge those rows. Objects can be joined with objects of other tables in the same placement
// group (PushdownExpr.Joins). If a placement group is moving, the read is rejected with command.GroupsMoving.
//
// A Read, Evaluate or Validate that encounters the changes of a prepared transaction waits for up to
// service.Config.ParkedTime. After that it is rejected with command.NotArrived.
//
// # Session locks
//
// A session's transaction takes and releases row locks like this:
//
//	owner := client.NewTransaction()
//	answer, err := client.Lock(ctx, 1, &command.LockRequest{Owner: owner, ...}) // or StateView.Lock of a Read or Evaluate
//	votes, err := coordinator.Transact(ctx, &command.Transaction{Owner: owner, ...})
//	client.Unlock(owner)
//
// Always call Unlock, whatever the outcome of the other calls. Package service describes how a leader keeps the locks.
//
// The leader detects a deadlock within its Raft group after about 50 ms. The session's own node detects one that
// spans Raft groups after 100 ms. One transaction in the cycle fails with 40P01. An autocommit statement that takes
// locks in several Raft groups checks after 5 ms and always yields: it restarts, and no client sees an error. After
// yielding four times, it is treated as older than all other transactions.
package client
