// Package formation makes a node a member of a cluster, and keeps it one. It runs the protocols that
// membership/DESIGN.md describes.
//
// A Formation needs only the data directory and the cluster port:
//
//	f, err := formation.New(cfg, deps) // answers introductions from now on
//	err = f.RejoinAfterFault(ctx)      // before the stores are opened
//	err = f.Form(ctx)                  // founds or joins a cluster, or greets its members
//
// The other two types need the oracle. A Registrar keeps the member list equal to the oracle's, and admits new nodes. A
// Replacer serves "ssmr-server replace", whose client is Replace.
//
// A node is rejected if its data directory is not the one that the cluster knows. With an empty directory it has
// forgotten the writes that it acknowledged, and its vote could cause them to be lost. Such a node waits until an
// operator replaces the old member.
package formation
