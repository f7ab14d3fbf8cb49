// Package spilled stores the writes of a large transaction in temporary files, ordered by id.
//
//	rows := spilled.New(space)
//	defer rows.Release()
//	err := rows.Add(ctx, some) // repeatedly, in any order
//	err = rows.Each(ctx, func(batch []spilled.Row) error { ... })
//	versions, err := rows.Find(nil, id)
//
// It is an external merge sort, with the sort and the merge of package extsort. Add sorts each batch and writes it as
// a run; batches that arrive in order extend the same run. Input that interleaves a few sorted sequences is
// distributed over as many runs, without sorting. Runs are merged as they accumulate.
//
// The runs can also be searched, like those of a log-structured merge tree. Each has a sparse index, and gets a Bloom filter
// if many searches miss it. An id may have several versions, which are all kept until RollBack hides them.
package spilled
