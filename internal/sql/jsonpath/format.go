package jsonpath

import (
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"
)

// String formats the path as PostgreSQL does.
func (p *Path) String() string {
	var b strings.Builder
	if p.Strict {
		b.WriteString("strict ")
	}
	write(&b, p.Root, false, true)
	return b.String()
}

func quote(b *strings.Builder, s string) {
	b.WriteByte('"')
	for _, r := range s {
		switch i := strings.IndexRune("\"\\\b\f\n\r\t", r); {
		case i >= 0:
			b.WriteByte('\\')
			b.WriteByte(`"\bfnrt`[i])
		case r < ' ':
			b.WriteString(`\u00` + string("0123456789abcdef"[r>>4]) + string("0123456789abcdef"[r&15]))
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
}

func number(s string) string {
	d, _, err := apd.NewFromString(strings.TrimSuffix(s, "."))
	if err != nil || d.Exponent > 10000 || d.Exponent < -20000 {
		return s
	}
	if d.IsZero() {
		d.Exponent = min(d.Exponent, 0)
	}
	return d.Text('f')
}

// write prints n and the accessors that follow it. Pass true for the parameter inside if n follows another node in a
// chain of accessors. Pass true for the parameter enclosed to put n in parentheses if it is an operator.
func write(b *strings.Builder, n *Node, inside, enclosed bool) {
	operand := func(x *Node) { write(b, x, false, x.Kind.precedence() <= n.Kind.precedence()) }
	op := n.Kind.Operator()
	isOperator := op != "" || n.Kind == LikeRegex
	// A value is stored as this text, so an accessor must still apply to all of n when the text is parsed.
	enclosed = enclosed && isOperator || n.Next != nil && (isOperator || n.Kind == Number || n.Kind == Not || n.Kind == IsUnknown || n.Kind == Exists)
	if enclosed {
		b.WriteByte('(')
	}
	if isOperator {
		switch {
		case n.Kind == LikeRegex:
			operand(n.Args[0])
			b.WriteString(" like_regex ")
			quote(b, n.Text)
			if n.Flags != "" {
				b.WriteString(` flag "` + n.Flags + `"`)
			}
		case len(n.Args) == 1:
			b.WriteString(op)
			operand(n.Args[0])
		default:
			operand(n.Args[0])
			b.WriteString(" " + op + " ")
			operand(n.Args[1])
		}
	} else {
		item(b, n, inside)
	}
	if enclosed {
		b.WriteByte(')')
	}
	if n.Next != nil {
		write(b, n.Next, true, true)
	}
}

func item(b *strings.Builder, n *Node, inside bool) {
	if inside && (n.Kind == Member || n.Kind == Members || n.Kind == Descend) {
		b.WriteByte('.')
	}
	switch n.Kind {
	case Null, True, False, Root, Current, Last, Members, Elements:
		b.WriteString(map[NodeKind]string{Null: "null", True: "true", False: "false", Root: "$", Current: "@", Last: "last", Members: "*", Elements: "[*]"}[n.Kind])
	case String, Member:
		quote(b, n.Text)
	case Number:
		b.WriteString(number(n.Text))
	case Variable:
		b.WriteByte('$')
		quote(b, n.Text)
	case Method:
		b.WriteString("." + n.Text + "(")
		if len(n.Args) > 0 {
			quote(b, n.Args[0].Text)
		}
		b.WriteByte(')')
	case Descend:
		b.WriteString("**" + levels(n))
	case Subscripts:
		for i := 0; i < len(n.Args); i += 2 {
			b.WriteByte("[,"[min(i, 1)])
			if write(b, n.Args[i], false, false); n.Args[i+1] != nil {
				b.WriteString(" to ")
				write(b, n.Args[i+1], false, false)
			}
		}
		b.WriteByte(']')
	default:
		around := map[NodeKind][2]string{Filter: {"?(", ")"}, Not: {"!(", ")"}, IsUnknown: {"(", ") is unknown"}, Exists: {"exists (", ")"}}[n.Kind]
		b.WriteString(around[0])
		write(b, n.Args[0], false, false)
		b.WriteString(around[1])
	}
}

func levels(n *Node) string {
	level := func(i int) string {
		if i == Unbounded {
			return "last"
		}
		return strconv.Itoa(i)
	}
	switch {
	case n.First == 0 && n.Last == Unbounded:
		return ""
	case n.First == n.Last:
		return "{" + level(n.First) + "}"
	}
	return "{" + level(n.First) + " to " + level(n.Last) + "}"
}
