package checked

import (
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// Call holds the domains that a call adds to the declaration of a routine with polymorphic or record types. The routine
// relies on those of its inputs, and enforces those of its outputs and its result.
type Call struct {
	Args    Row // by position in catalog.Routine.Args
	Returns Domain
}

// Arg returns the Domain of r.Args[i].
func (c Call) Arg(r *catalog.Routine, i int) Domain {
	if d := c.Args.At(i); !d.IsZero() {
		return d
	}
	return OfType(r.Args[i].Type)
}

// Result returns the Domain of a routine's result, which may be the record of its output arguments.
func (c Call) Result(r *catalog.Routine) Domain {
	var fields Row
	outputs := 0
	for i := range r.Args {
		if r.Args[i].Mode.IsOutput() {
			fields.Set(outputs, c.Arg(r, i).WithoutFields()) // the routine may assign any row to a record
			outputs++
		}
	}
	switch {
	case outputs > 1 || r.Kind == catalog.ProcedureRoutine:
		return Domain{Fields: fields}
	case !c.Returns.IsZero():
		return c.Returns
	}
	return OfType(r.Returns)
}

// Encode returns the value of expr.RoutineCall.Domains, which is empty if c adds no domain.
func (c Call) Encode() string {
	if c.Args == nil && c.Returns.IsZero() {
		return ""
	}
	return string(appendDomain(appendDomain(nil, Domain{Fields: c.Args}), c.Returns))
}

func appendDomain(dst []byte, d Domain) []byte {
	dst = wire.AppendBool(binary.AppendUvarint(dst, uint64(d.OID)), d.Array)
	dst = binary.AppendUvarint(dst, uint64(len(d.Fields)))
	for _, field := range d.Fields {
		dst = appendDomain(dst, field)
	}
	return dst
}

var errMalformed = errors.New("malformed domains of a call")

// DecodeCall is the inverse of Call.Encode.
func DecodeCall(encoded string) Call {
	if encoded == "" {
		return Call{}
	}
	r := wire.NewReader([]byte(encoded), errMalformed)
	return Call{Args: readDomain(&r).Fields, Returns: readDomain(&r)}
}

func readDomain(r *wire.Reader) Domain {
	d := Domain{OID: object.OID(r.Uvarint32()), Array: r.Bool()}
	for i := range r.Count(1) {
		d.Fields.Set(i, readDomain(r))
	}
	return d
}
