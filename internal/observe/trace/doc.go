// Package trace records which rows each command accesses, and reads such recordings. `ssmr-server plugin simulate`
// uses them to evaluate placement policies on a real workload.
//
//	r, err := trace.NewRecorder(trace.Config{File: "orders.trace", Catalog: cache.Catalog})
//	r.Record(len(accesses), func(i int) trace.Access { ... }) // never blocks
//	err = r.Close()
//
//	in := trace.NewReader(file)
//	line, err := in.Next() // io.EOF at the end
//
// # Format
//
// A trace has one JSON object per line. A new version only adds fields, so old traces stay readable. The first
// field determines the kind of line. Long examples are wrapped here.
//
// A header starts a recording. A file may hold several recordings in sequence.
//
//	{"trace":{"version":2,"node":"n1","at":"2026-03-01T12:00:00Z","region":"eu"}}
//
// A partitions line lists the partitions that exist from that point on, with their Raft groups and hash slots.
//
//	{"partitions":[{"id":1,"labels":{"region":"eu"}},{"id":2,"closed":true}]}
//
// A table line precedes the first access to a table and is repeated when the table changes. A dropped column keeps
// its position but has no name. "require" holds the partition labels that the table requires. Within "placement",
// "program" is true if the policy is a plugin, "group" lists the key columns that identify a placement group, and
// "group_name" is the name under which tables share placement groups. The line also lists the table's global indexes
// and foreign keys, and follows the lines of the tables that those reference.
//
//	{"table":{"id":7,"name":"orders","columns":[{"name":"tenant","type":"text"},{"name":"id","type":"bigint"}],
//	 "key":["tenant","id"],"placement":{"policy":"column","options":{"placement.columns":"tenant"},"static":true,"columns":["tenant"]}}}
//
// A touches line is a command that took effect: an autocommit statement or a whole transaction.
//
//	{"touches":[{"table":7,"kind":"create","key":["acme","1"],"values":["acme","1"],"bytes":70},
//	 {"table":7,"kind":"read","range":["acme"]}],"at":"2026-03-01T12:00:01.5Z"}
//
// Each element is an access to one object ("key") or to all objects with a given key prefix ("range"; an empty
// prefix means the whole table). "kind" is read, create, update or delete. Values are in PostgreSQL's text format,
// or null, and column values are truncated to 1024 bytes. A create has "values", in column order, and "bytes", the
// approximate row size. An update has "set", which holds by column name only the new values that the statement
// itself supplied. "more" counts the accesses that were omitted because the line would have been too long.
//
// An element with "index" is an access to an entry of that global index. "foreign_key" marks the accesses of foreign
// key checks and actions. "known" holds further values that the row has or that a search requires. "partition" is the
// partition that served the access, and "all" means that all partitions were asked.
//
// A dropped line counts commands that were not recorded because the disk was too slow.
//
//	{"dropped":12}
//
// Each node writes its own file. A trace contains application values, so protect it like the data itself.
package trace
