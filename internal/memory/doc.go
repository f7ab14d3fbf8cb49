// Package memory divides one budget of memory among what a node does for its clients.
//
//	budget := memory.New(memory.Config{Bytes: 4 << 30})
//	account := budget.Open()        // for a session
//	defer account.Close()
//	sorting := memory.Hold{Account: account}
//	defer sorting.Release()
//	err := sorting.Add(ctx, bytes)  // before the bytes are allocated
//
// What is counted is an estimate: the budget leaves room for what is not counted and for
// what the garbage collector has not freed yet. Where that room is used up, large accounts wait for the collector.
// Where estimates were wrong by far, CheckHeap ends long computations before the process is ended.
//
// # Who gets how much
//
// An account may hold as much as is free, so a single one gets half of the budget, and
// several get less each. An eighth is kept for accounts that hold little (SmallBytes), which
// never wait: clients with small statements are served whatever others do. The accounts of one
// owner (BelongsTo), which is a role, leave a quarter to others, however many they are.
//
// # Waiting
//
// What does not fit now waits for others to give back, for Config.Patience at most. It does
// not wait where that is no use: where it would not fit if all that do not wait themselves
// gave back everything. So there is no circle of accounts that wait for one another. The
// error is 53200 in all cases.
//
// # Cost
//
// An account takes from the budget in chunks and keeps one: what takes and gives back less
// than that touches nothing that others use.
package memory
