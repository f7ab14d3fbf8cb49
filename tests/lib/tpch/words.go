package tpch

import "strings"

// The lengths of these lists determine the selectivity of the queries' conditions.
var (
	zones = strings.Fields("Nordic Alpine Atlantic Adriatic Eastern")
	// countries belong to the zones in turn.
	countries = strings.Fields(`Norway Austria Portugal Croatia Poland  Sweden Switzerland Spain Slovenia Estonia
		Finland Germany France Albania Latvia  Denmark Italy Ireland Montenegro Lithuania
		Iceland Liechtenstein Belgium Greece Slovakia`)
	// villages are the words of product names.
	villages = combine("", "north south east west high low old new fair long", "field wood gate ford brook stead bury wick dale")
	kinds    = combine(" ", "chair table shelf desk bench cabinet", "oiled waxed painted stained raw", "oak pine birch walnut beech")
	packings = combine(" ", "flat tall wide light heavy", "crate carton pallet sleeve foil tube sack frame")
	trades   = strings.Fields("hotel office school retail clinic")
	services = strings.Fields("overnight express regular economy collection")
	handling = []string{"assemble on site", "leave at the curb", "carry upstairs", "call ahead"}
	carriers = strings.Fields("van courier lorry barge train freight post")
	// prose holds the words of notes.
	prose = strings.Fields(`invoice reminder warehouse loading ramp driver morning afternoon holiday entrance elevator
		catalog sample fabric hinge drawer handle screws manual label replacement refund deposit estimate contract
		please confirm check bring collect measure postpone repeat cancel sign urgent fragile missing spare damaged
		second usual early late before after without with at the for and`)
)

// combine returns every way to join one word of each list.
func combine(separator, first string, rest ...string) (all []string) {
	if len(rest) == 0 {
		return strings.Fields(first)
	}
	for head := range strings.FieldsSeq(first) {
		for _, tail := range combine(separator, rest[0], rest[1:]...) {
			all = append(all, head+separator+tail)
		}
	}
	return all
}
