// Package systemfn implements the system information and administration functions: session information, settings,
// sequences, advisory locks, privileges and catalog inquiries. Functions returns their definitions. Most of them call a
// callback of sqlfn.Session, so partitions cannot evaluate them.
package systemfn
