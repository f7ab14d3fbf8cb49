// Package crashpoint lets cluster tests kill or suspend the oracle's leader at a chosen step of a move or a schema
// change.
//
// A step either sends a command or proposes a log entry, and is named after that value's Go type. The oracle calls
// Before and After around each step. In a normal build both functions are empty, and the compiler removes the
// calls.
//
// With the build tag fault, the environment variable FAULT_STEP names a control file. If that file contains "kill
// after Depart", the process sends itself SIGKILL after the next Depart. With "stop" instead of "kill", it sends
// SIGSTOP. The process deletes the file first, so the fault happens only once.
package crashpoint
