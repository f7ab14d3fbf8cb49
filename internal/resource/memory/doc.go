// Package memory divides a node's memory budget among its client sessions.
//
//	budget := memory.New(memory.Config{Bytes: 4 << 30})
//	account := budget.Open() // for a session
//	defer account.Close()
//	sorting := memory.Reservation{Account: account}
//	defer sorting.Release()
//	err := sorting.Add(ctx, bytes) // before the bytes are allocated
//
// The reserved amounts are estimates. The budget therefore leaves headroom for untracked memory and for garbage
// that has not been collected yet. If that headroom runs out, large accounts wait for the garbage collector. If the
// estimates are far too low, CheckHeap aborts long computations before the process runs out of memory.
//
// # Limits
//
// An account can hold at most as much memory as remains free. A single account can thus get about half of the
// budget, and several get less each. One eighth of the budget is reserved for accounts that hold at most
// SmallBytes, so that large statements cannot starve small ones. All accounts of one role together (see
// Account.SetOwner) can use at most three quarters of the budget.
//
// # Waiting
//
// A request that does not fit waits up to Config.Timeout for other accounts to release memory. It fails immediately
// if it would not fit even after all accounts that are not waiting had released everything. This rules out
// deadlocks between accounts. The error is out of memory (53200) in both cases.
//
// # Cost
//
// An account takes memory from the budget in chunks and keeps a spare chunk. Reserving and releasing smaller
// amounts does not touch any shared state.
package memory
