// Package batch lets concurrent callers share a slow operation, such as a disk sync or an RPC.
//
//	syncs := batch.New(batch.Config[struct{}, struct{}]{
//		Run: func(requests []*batch.Request[struct{}, struct{}]) {
//			err := file.Sync()
//			for _, r := range requests {
//				r.Reply(struct{}{}, err)
//			}
//		},
//	})
//	_, err := syncs.Do(ctx, struct{}{})
//
// A request starts at once if the Queue is idle. Otherwise it waits, and runs together with the other requests that
// have arrived in the meantime. No timer is involved, so batches grow only under load.
//
// A request never joins a batch that has already started. Its result is therefore never older than the call to Do.
// This is the difference from singleflight, and the reason why a shared sync covers all earlier writes of a caller.
package batch
