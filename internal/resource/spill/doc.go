// Package spill provides temporary files for intermediate results that do not fit into memory.
//
//	store, err := spill.Open(spill.Config{Dir: dir, Bytes: 16 << 30}) // one per node
//	account := store.Account() // one per session
//	file := account.NewTempFile(reservation) // one per statement
//	defer file.Close()
//	run := file.Run()
//	err = run.Append(record)
//	err = run.Finish()
//	reader := run.Reader()
//	record, ok, err := reader.Next()
//
// A TempFile is unlinked as soon as it is created, so it disappears when it is closed or when the process ends for
// any reason. It is divided into blocks, which are allocated to its Runs. Runs are not durable, and other processes
// cannot read them. The blocks are encrypted with a key that is never stored, because a statement may process rows that
// must not be stored in this node's region.
//
// A write fails with 53400 if it would exceed the store's limit, the quota of the session's role, the session's
// temp_file_limit, or half of the store's limit in one session. It fails with 53100 if the disk is full.
package spill
