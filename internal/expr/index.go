package expr

// Index finds expressions that are equal to known ones. The zero value is ready for use.
type Index struct {
	places map[string]int // by encoding
	depths map[int32]bool // of the known ones: others need not be encoded
}

// Add makes an expression known under a place.
func (x *Index) Add(e Expr, place int) {
	if x.places == nil {
		x.places, x.depths = map[string]int{}, map[int32]bool{}
	}
	x.places[string(Append(nil, e))] = place
	x.depths[e.extent().depth] = true
}

// Find returns the place of an equal expression.
func (x *Index) Find(e Expr) (place int, ok bool) {
	if !x.depths[e.extent().depth] {
		return 0, false
	}
	place, ok = x.places[string(Append(nil, e))]
	return place, ok
}
