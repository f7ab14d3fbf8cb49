// Package inject makes the rare paths of a server run often, for cluster tests. It injects transient errors and
// shrinks internal limits, like BUGGIFY in FoundationDB (Zhou et al., SIGMOD 2021). Without the build tag fault, its
// hooks return constants, and the compiler removes them.
//
// The environment variable FAULT_INJECT names a control file, which the process rereads at most every 100 ms. Each line
// has an Error and its probability at each hook, such as "reply-lost 0.02". A missing or empty file injects nothing.
// The first injection of each error prints "fault: injected NAME" on stderr. A statement can pass hundreds of hooks, so
// probabilities above 0.05 can keep large statements from ever finishing.
//
// The environment variable FAULT_LIMITS is a comma-separated list of Limit values. Some limits affect how log entries are
// applied, so the list must be the same on all nodes for a cluster's whole life. Tables of 50 to 500 rows exceed the
// shrunken limits, and no statement fails because of them.
//
// A hook may only produce a result that a failure or a concurrent session could produce at that place. Every
// violation that a test then finds is a real bug. Never inject an error while a log entry is applied, because the
// replicas would diverge.
package inject
