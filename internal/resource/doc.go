// Package resource groups the packages that limit the memory, disk space and time that work may use.
//
//	admission  the queue of new statements on an overloaded node
//	extsort    the external sort
//	machine    the memory and the CPU time that the process may use
//	memory     the memory budget
//	quota      the quotas of roles and databases (see docs/reference/shared-resources.md)
//	retry      the retry budget
//	spill      temporary files
//	throttle   the pauses of background work
//	timeslice  time slices for long computations
package resource
