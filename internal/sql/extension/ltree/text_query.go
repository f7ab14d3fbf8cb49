package ltree

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// textQuery is a parsed ltxtquery: a word, or one of the operators !, & and | with its operands.
type textQuery struct {
	operator    byte // 0 for a word
	word        word
	left, right *textQuery // left is nil for !
}

// maxOperators bounds the depth of recursion. The text output has at most one pair of parentheses for each operator.
const maxOperators = 1000

type textQueryParser struct {
	scanner
	operators, parentheses int
}

func errTextQuery(message string) error { return pgerror.New(pgerror.SyntaxError, "%s", message) }

func parseTextQuery(text string) (*textQuery, error) {
	p := textQueryParser{scanner: scanner{typeName: "ltxtquery", text: text}}
	q, err := p.binary('|')
	if err == nil && !p.atEnd() {
		err = errTextQuery("syntax error")
	}
	return q, err
}

// acceptSymbol skips white space, and then consumes c if it follows.
func (p *textQueryParser) acceptSymbol(c byte) bool {
	p.at = len(p.text) - len(strings.TrimLeft(p.text[p.at:], " \t\n\r\v\f"))
	return p.accept(c)
}

func count(n *int) error {
	if *n++; *n > maxOperators {
		return pgerror.New(pgerror.ProgramLimitExceeded, "ltxtquery is too large")
	}
	return nil
}

// binary parses operands that are joined by the operator | or &.
func (p *textQueryParser) binary(operator byte) (*textQuery, error) {
	operand := p.unary
	if operator == '|' {
		operand = func() (*textQuery, error) { return p.binary('&') }
	}
	q, err := operand()
	for err == nil && p.acceptSymbol(operator) {
		q = &textQuery{operator: operator, left: q}
		if err = count(&p.operators); err == nil {
			q.right, err = operand()
		}
	}
	return q, err
}

func (p *textQueryParser) unary() (q *textQuery, err error) {
	switch {
	case p.acceptSymbol('!'):
		q = &textQuery{operator: '!'}
		if err = count(&p.operators); err == nil {
			q.right, err = p.unary()
		}
	case p.acceptSymbol('('):
		if err = count(&p.parentheses); err == nil {
			q, err = p.binary('|')
		}
		if err == nil && !p.acceptSymbol(')') {
			err = errTextQuery("syntax error")
		}
	case p.atLabel():
		q = &textQuery{}
		if q.word, err = p.word(); err == nil && p.atLabel() {
			err = errTextQuery("modifiers syntax error")
		}
	default:
		err = errTextQuery("operand syntax error")
	}
	return q, err
}

func normalizeTextQuery(text string, _ datum.Budget) (string, error) {
	q, err := parseTextQuery(text)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	q.write(&out, false)
	return out.String(), nil
}

// write puts parentheses where PostgreSQL does: around an operand that is a disjunction, and around a negated operator.
func (q *textQuery) write(out *strings.Builder, parentheses bool) {
	if parentheses {
		out.WriteString("( ")
		defer out.WriteString(" )")
	}
	switch q.operator {
	case 0:
		q.word.write(out)
	case '!':
		out.WriteByte('!')
		q.right.write(out, q.right.operator != 0)
	default:
		q.left.write(out, q.left.operator == '|')
		out.WriteString(" " + string(q.operator) + " ")
		q.right.write(out, q.right.operator == '|')
	}
}

func (q *textQuery) matches(target path, b datum.Budget) (bool, error) {
	switch q.operator {
	case '!':
		found, err := q.right.matches(target, b)
		return !found, err
	case '&', '|':
		found, err := q.left.matches(target, b)
		if decided := found == (q.operator == '|'); decided || err != nil {
			return found, err
		}
		return q.right.matches(target, b)
	}
	for label := range target.labels() {
		if found, err := q.word.matches(label, b); found || err != nil {
			return found, err
		}
	}
	return false, b.Spend(labelWork)
}
