// Package routing gets a statement's requests to the partitions that store its objects. It finds locations,
// follows redirects, waits for busy partitions, and converts failures to errors that say whether the statement took
// effect.
//
// A node has one Router, which sends a request to one partition and retries it. A statement has one Tracker for
// each set of objects that it addresses by key. The caller drives the Tracker in rounds:
//
//	var tr routing.Tracker
//	err := tr.Begin(ctx, router, stats, nil, table, ids)
//	for {
//		err = tr.Locate(ctx)
//		batches, err := tr.Batches(ctx, nil, routing.MaxReadTargets())
//		for _, batch := range batches {
//			chunk, err := router.Read(ctx, nil, batch.Partition, table, request, stats)
//			// Pass a rejection to tr.HandleRejection, and absent objects to tr.HandleAbsent.
//		}
//		if all answers are final {
//			break
//		}
//		err = tr.NextRound(ctx) // fails after too many rounds
//	}
//
// # Locations
//
// In a table with static placement, an object is in its home partition, which is computed from the key, unless the
// node's directory cache holds an exception. For other tables the Tracker asks the cache and then the oracle.
// Tracker.Assign gives locations to new objects.
//
// A partition rejects objects that it does not own, and the next round sends them to their new location. If the
// partition does not know that location, or reports an outdated one, the Tracker asks the oracle's leader. If a
// partition reports an object as absent, the answer is final only if the location was the object's home or the
// oracle confirms it.
//
// # Retries and errors
//
// Redirects and rejections draw on the statement's budget (see package retry). A request that may not be retried any more
// fails with SQLSTATE 40001.
//
// The SQLSTATE of an error shows whether the statement took effect. It had no effect after its own failure (22012,
// 23505, ...), after 40001 (retryable) and after 57P03 (no leader is available). After 40003 the outcome is unknown.
// ErrReplan and ErrRestart ask the session to run the statement again without involving the client.
//
// # Statistics
//
// Stats counts a statement's rounds and partitions, and collects the details that EXPLAIN shows.
package routing
