// Package spilled stores the rows of a bulk load in temporary files and returns them in id order.
//
//	rows := spilled.New(space)
//	defer rows.Release()
//	err := rows.Add(ctx, some) // repeatedly, in any order
//	err = spilled.Each(ctx, []*spilled.Rows{rows}, func(batch []spilled.Row) error { ... })
//
// It is an external merge sort, with the sort and the merge of package extsort. Add sorts each batch and writes it as
// a run; batches that arrive in order extend the same run. Input that interleaves a few sorted sequences is
// distributed over as many runs, without sorting. Runs are merged as they accumulate, so reading needs only a few
// megabytes of memory regardless of the number of rows. Duplicate ids are not removed.
package spilled
