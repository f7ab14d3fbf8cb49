// Package codec holds the binary encodings that the oracle's log commands, stored records and messages have in
// common: object ids, locations, assignments, move options and placement histories.
//
// The Append functions add a value to a byte slice, and a Decoder reads values in the same order. Check for errors
// once, after the last read:
//
//	d := codec.NewDecoder(b)
//	confirm, ids := d.Flag(), d.IDs()
//	if err := d.Done(); err != nil { ... }
//
// The encodings are stored on disk and sent over the network, so changing them requires a new format version (see
// docs/formats.md). The format tests of packages oracle and oracle/state record their bytes.
package codec
