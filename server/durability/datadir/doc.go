// Package datadir owns a node's data directory: its lock, its identity file and the names of its stores.
//
//	dir, err := datadir.Open(cfg, nil) // locks the directory and counts the start
//	defer dir.Close()
//	err = dir.Update(func(id *datadir.Identity) { id.Formed = true })
//
// The Identity says which node and cluster the directory belongs to, and whether its stores may be used. Each change of
// it is atomic and durable, so repairs and recoveries commit by changing it. A directory that the cluster no longer
// accepts causes an error for which IsWrong is true.
package datadir
