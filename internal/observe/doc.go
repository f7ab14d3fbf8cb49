// Package observe groups the packages with which the components record and report their activity.
//
//	loglimit  rate limits for the log
//	trace     traces of the objects that transactions access
//	waits     the waits of a statement
//	workload  samples of the objects that transactions access
package observe
