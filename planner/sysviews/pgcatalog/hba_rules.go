package pgcatalog

import (
	"net"
	"net/netip"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// pgHBAFileRules computes pg_hba_file_rules, which lists the node's client authentication rules, numbered in order.
// A rule with several addresses has one row for each address.
func pgHBAFileRules(r *rowEmitter) {
	for i := range r.Access {
		words := r.Access[i].Fields()
		for _, address := range words[3] {
			r.set("line_number", integer(i+1))
			r.set("type", text(words[0][0]))
			r.set("database", textArray(words[1]))
			r.set("user_name", textArray(words[2]))
			r.set("address", text(address))
			if p, err := netip.ParsePrefix(address); err == nil {
				mask, _ := netip.AddrFromSlice(net.CIDRMask(p.Bits(), p.Addr().BitLen()))
				r.set("address", text(p.Addr().String()))
				r.set("netmask", text(mask.String()))
			}
			r.set("auth_method", text(r.Access[i].Method))
			r.set("options", textArray(slices.Concat(words[5:]...)))
			if !r.emit() {
				return
			}
		}
	}
}

// textArray returns texts as a text array, or NULL if texts is empty.
func textArray(texts []string) datum.Datum {
	if len(texts) == 0 {
		return datum.Null
	}
	list := make([]datum.Datum, len(texts))
	for i, s := range texts {
		list[i] = text(s)
	}
	return datum.NewArray(datum.Text, list)
}
