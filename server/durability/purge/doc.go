// Package purge bounds the time for which deleted and moved rows stay in a node's files.
//
// Without it, such rows remain in Raft logs until more entries arrive, in write-ahead logs until they are overwritten,
// and in table files until a compaction happens to include them. On an idle node, none of these ever occurs.
package purge
