// Package schema holds a partition's metadata: its tables with their placement groups and local indexes, the hash
// slots that it owns, and the floor of location versions. From this metadata and the id markers, it decides whether
// the partition owns an object, or to which partition a request should be redirected.
//
// The apply goroutine modifies a copy of the Schema and then publishes it. A published Schema is immutable.
//
//	t, rejection := s.TableAtVersion(table, version, access) // the descriptor that a command was planned against
//	ownership, location, version, err := s.ResolveOwnership(t, stored.NewLookup(reader), &target, creating)
package schema
