// Package wire reads and writes the primitive values of ssmr's binary formats.
//
// A Reader keeps its first error, and returns zero values from then on. A decoder can therefore read all of its
// fields and check for an error once:
//
//	r := wire.NewReader(b, errMalformed)
//	names := make([]string, r.Count(1))
//	for i := range names {
//		names[i] = r.Text()
//	}
//	return names, r.Done()
//
// The input may be damaged or hostile. A Reader never panics, and it checks every length and count against the
// remaining input, so a short input cannot cause a large allocation. A loop that is not bounded by Count must also
// test Err or Len.
//
// A package that decodes its own types embeds a Reader and adds methods for them. Numbers are written with the
// Append functions of encoding/binary.
package wire
