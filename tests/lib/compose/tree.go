package compose

import (
	"fmt"
	"iter"
	"slices"
	"strings"
)

// node is an immutable piece of SQL. It lists the simplifications that keep the statement's outcome defined, so the
// reducer needs no knowledge of SQL.
type node struct {
	format      string // has a question mark for each child
	children    []*node
	substitutes []string // texts that may replace the node
	promotable  []int    // the indexes of the children that may replace the node
	sortsResult bool     // the node is the ORDER BY of the outermost query
}

// sql returns a node with an argument for each question mark. An argument that is not a node is printed.
func sql(format string, args ...any) *node {
	n := &node{format: format}
	for _, arg := range args {
		child, isNode := arg.(*node)
		if !isNode {
			child = &node{format: fmt.Sprint(arg)}
		}
		n.children = append(n.children, child)
	}
	return n
}

// list joins nodes with a separator.
func list(separator string, items []*node) *node {
	return &node{format: strings.Join(slices.Repeat([]string{"?"}, len(items)), separator), children: items}
}

// optional is like sql, for a clause that the reducer may remove.
func optional(format string, args ...any) *node { return sql(format, args...).or("") }

// nothing returns an absent clause.
func nothing() *node { return &node{} }

// or returns a copy of n that the reducer may also replace with one of the texts.
func (n *node) or(texts ...string) *node {
	c := *n
	c.substitutes = slices.Concat(n.substitutes, texts)
	return &c
}

// orChild returns a copy of n that the reducer may replace with one of the given children.
func (n *node) orChild(indexes ...int) *node {
	c := *n
	c.promotable = indexes
	return &c
}

func (n *node) String() string {
	var b strings.Builder
	n.write(&b)
	return b.String()
}

func (n *node) write(b *strings.Builder) {
	rest := n.format
	for _, child := range n.children {
		before, after, _ := strings.Cut(rest, "?")
		b.WriteString(before)
		child.write(b)
		rest = after
	}
	b.WriteString(rest)
}

// sorted reports whether the tree still has the ORDER BY of the outermost query.
func (n *node) sorted() bool { return n.sortsResult || slices.ContainsFunc(n.children, (*node).sorted) }

// simplifications yields the trees that result from one simplification, starting with those near the root.
func (n *node) simplifications() iter.Seq[*node] {
	return func(yield func(*node) bool) {
		for _, text := range n.substitutes {
			if !yield(&node{format: text}) {
				return
			}
		}
		for _, i := range n.promotable {
			if !yield(n.children[i].or(n.substitutes...)) {
				return
			}
		}
		for i, child := range n.children {
			for simpler := range child.simplifications() {
				c := *n
				c.children = slices.Clone(n.children)
				c.children[i] = simpler
				if !yield(&c) {
					return
				}
			}
		}
	}
}
