// Package changelist defines a transaction's change list: every change of its published tables, in order, with the publications
// at the time of each write. The transaction commits the list with its rows, and replication streams send it. See
// ../../operations/publication/DESIGN.md.
//
// Publications describes how one catalog publishes a table:
//
//	r := changelist.NewPublications(snap).Relation(database, table)
//
// A list is a Header and its entries. Their encodings are cut into fragments, and the fragments are packed into pieces, each of
// which is a row of catalog.MessageTable in one partition:
//
//	w := changelist.NewWriter(transaction, func(p object.PartitionID, piece []byte) error { ... })
//	err := w.Add(p, changelist.HeaderSeq, changelist.AppendHeader(nil, header))
//	err = w.Add(p, seq, changelist.AppendEntry(nil, entry)) // for each entry
//	err = w.Flush()
//
// A reader passes the pieces to EachFragment in any order, sorts the fragments, and joins those with the same Seq.
package changelist
