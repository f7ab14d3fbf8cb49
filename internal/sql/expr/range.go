package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// errNotRange is the same for all calls, because overload resolution tries anyrange for most operators.
var errNotRange = pgerror.New(pgerror.DatatypeMismatch, "arguments declared anyrange or anymultirange do not have matching range types")

// bindRanges determines anyrange and anymultirange, whose subtype is then anyelement.
func (g *polymorphicTypes) bindRanges(args, declared []datum.Type) error {
	used := false
	for i, d := range declared {
		if d.OID != oidAnyRange && d.OID != oidAnyMultirange {
			continue
		}
		if used = true; args[i] == datum.Unknown {
			continue
		}
		if g.elem.OID == 0 {
			g.ranges = args[i].RangeType()
			g.elem = g.ranges.Subtype
		}
		if !args[i].Is(g.substitute(d)) {
			return errNotRange
		}
	}
	if used && g.elem.OID == 0 {
		return errIndeterminate
	}
	return nil
}
