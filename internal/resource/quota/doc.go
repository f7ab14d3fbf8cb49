// Package quota divides the resources that roles and databases share, so that none of them can exhaust one for the others.
//
//   - A Pool is for a resource that is held for long. The owner that wants too much gets an error.
//   - A Semaphore is for a limited number of workers. The owner that wants too many waits.
//   - Jobs runs background work, with one worker for each owner.
//
// docs/reference/shared-resources.md lists the resources, and tests/resources checks that the list is complete.
package quota

// Owner is the OID of a role or of a database.
type Owner uint32
