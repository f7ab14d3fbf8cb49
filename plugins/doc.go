// Package plugins groups the packages for placement policies.
//
//	placement  the SDK that a plugin imports; it is a module of its own, without the server's dependencies
//	builtin    the built-in policies
//	host       starts and supervises plugin processes
//	scaffold   generates the module of a new plugin
//	verify     checks a plugin against the protocol
//	simulate   runs a policy on a recorded workload
//	examples   complete plugins
package plugins
