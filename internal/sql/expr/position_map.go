package expr

// PositionMap maps expressions to positions, and looks them up by structural equality. The zero value is ready for
// use.
type PositionMap struct {
	positions map[string]int // keyed by the expression's encoding
	// shapes has a key for the shape (depth and node count) of every added expression. If an expression's shape is
	// missing, Find can fail without encoding the expression. The map's values are the large expressions that have
	// not been encoded yet. Find encodes them when it first looks up an expression of their shape.
	shapes map[treeShape][]positionedExpr
}

type treeShape struct {
	depth int16
	nodes int32
}

type positionedExpr struct {
	e     Expr
	place int
}

func shapeOf(e Expr) treeShape {
	x := e.extent()
	return treeShape{x.depth, x.nodes}
}

// Add records the position of an expression.
func (x *PositionMap) Add(e Expr, place int) {
	if x.positions == nil {
		x.positions, x.shapes = map[string]int{}, map[treeShape][]positionedExpr{}
	}
	s := shapeOf(e)
	if s.nodes >= manyNodes {
		x.shapes[s] = append(x.shapes[s], positionedExpr{e, place})
		return
	}
	x.positions[string(Append(nil, e))], x.shapes[s] = place, nil
}

// Find returns the position of an expression that is equal to e.
func (x *PositionMap) Find(e Expr) (place int, ok bool) {
	s := shapeOf(e)
	large, ok := x.shapes[s]
	if !ok {
		return 0, false
	}
	for _, p := range large {
		x.positions[string(Append(nil, p.e))], x.shapes[s] = p.place, nil
	}
	place, ok = x.positions[string(Append(nil, e))]
	return place, ok
}

// IndexedList is a list of expressions that can be searched without a linear scan. The owner may append to Exprs
// directly.
type IndexedList struct {
	Exprs   []Expr
	index   PositionMap
	indexed int // number of Exprs that have been added to index
}

// Find returns the position of the first expression that is the Same as e, or -1 if there is none.
func (l *IndexedList) Find(e Expr) int {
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

// FindOrAppend returns the position of e in the list, appending it first if it is not present.
func (l *IndexedList) FindOrAppend(e Expr) int {
	if i := l.Find(e); i >= 0 {
		return i
	}
	l.Exprs = append(l.Exprs, e)
	return len(l.Exprs) - 1
}
