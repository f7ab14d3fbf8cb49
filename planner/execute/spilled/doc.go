// Package spilled keeps rows that a transaction creates on disk, and gives them back in the order of their ids.
//
//	rows := spilled.New(space)
//	defer rows.Release()
//	err := rows.Add(ctx, some) // again and again, in any order
//	err = spilled.Each(ctx, []*spilled.Rows{rows}, func(batch []spilled.Row) error { ... })
//
// What is added is sorted, and written as a run; rows that come in order make one run. Runs are merged
// as they become many, so that to read them takes a few megabytes whatever their size. An id may be there twice.
package spilled
