package expr

// Index finds expressions that are equal to known ones. The zero value is ready for use.
type Index struct {
	places map[string]int // by encoding
	// shapes has those of the known ones: others need not be encoded. Nor are large ones, until one of their shape is looked for.
	shapes map[shape][]placed
}

type shape struct {
	depth int16
	nodes int32
}

type placed struct {
	e     Expr
	place int
}

func shapeOf(e Expr) shape {
	x := e.extent()
	return shape{x.depth, x.nodes}
}

// Add makes an expression known under a place.
func (x *Index) Add(e Expr, place int) {
	if x.places == nil {
		x.places, x.shapes = map[string]int{}, map[shape][]placed{}
	}
	s := shapeOf(e)
	if s.nodes >= manyNodes {
		x.shapes[s] = append(x.shapes[s], placed{e, place})
		return
	}
	x.places[string(Append(nil, e))], x.shapes[s] = place, nil
}

// Find returns the place of an equal expression.
func (x *Index) Find(e Expr) (place int, ok bool) {
	s := shapeOf(e)
	large, ok := x.shapes[s]
	if !ok {
		return 0, false
	}
	for _, p := range large {
		x.places[string(Append(nil, p.e))], x.shapes[s] = p.place, nil
	}
	place, ok = x.places[string(Append(nil, e))]
	return place, ok
}

// List is a list of expressions in which one is found without being compared with all. Who has it may append to Exprs.
type List struct {
	Exprs   []Expr
	index   Index
	indexed int // of Exprs
}

// Find returns the place of the first expression that is the Same; -1 if there is none.
func (l *List) Find(e Expr) int {
	for ; l.indexed < len(l.Exprs); l.indexed++ {
		if _, known := l.index.Find(l.Exprs[l.indexed]); !known {
			l.index.Add(l.Exprs[l.indexed], l.indexed)
		}
	}
	if i, ok := l.index.Find(e); ok && l.Exprs[i].Type() == e.Type() {
		return i
	}
	return -1
}

// Place is Find that appends an expression which is not there.
func (l *List) Place(e Expr) int {
	if i := l.Find(e); i >= 0 {
		return i
	}
	l.Exprs = append(l.Exprs, e)
	return len(l.Exprs) - 1
}
