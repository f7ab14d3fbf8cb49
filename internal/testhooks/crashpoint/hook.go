package crashpoint

import (
	"context"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Point is the instant just before or just after a durable step.
type Point struct {
	When      string // "before" or "after"
	Step      string
	Protocols []Protocol // the step's own protocol, and then the enclosing ones
}

// String returns a text such as "after Depart".
func (p Point) String() string { return p.When + " " + p.Step }

// Hook is called at each point that a node passes, and may block. The methods of a nil Hook do nothing.
type Hook func(Point)

// enclosingKey is the context key of the protocols that Within has added.
type enclosingKey struct{}

// Within returns a context whose commands are also steps of p. It has no effect on other nodes.
func Within(ctx context.Context, p Protocol) context.Context {
	return context.WithValue(ctx, enclosingKey{}, withEnclosing(ctx, p))
}

func withEnclosing(ctx context.Context, p Protocol) []Protocol {
	enclosing, _ := ctx.Value(enclosingKey{}).([]Protocol)
	return append([]Protocol{p}, enclosing...)
}

// Before marks the point just before a command is sent or proposed. command is a pointer or a Proposal.
func (h Hook) Before(ctx context.Context, command any) {
	if h != nil {
		h(commandPoint(ctx, "before", command))
	}
}

// After marks the point just after a command was sent or proposed, even if that failed.
func (h Hook) After(ctx context.Context, command any) {
	if h != nil {
		h(commandPoint(ctx, "after", command))
	}
}

// BeforeStep marks the point just before a step that is not a command. The step's name must be in otherSteps.
func (h Hook) BeforeStep(p Protocol, step string) {
	if h != nil {
		h(Point{"before", step, []Protocol{p}})
	}
}

// AfterStep marks the point just after a step that is not a command.
func (h Hook) AfterStep(p Protocol, step string) {
	if h != nil {
		h(Point{"after", step, []Protocol{p}})
	}
}

func commandPoint(ctx context.Context, when string, command any) Point {
	prefix := ""
	if p, ok := command.(Proposal); ok {
		prefix, command = "Propose", p.Command
	}
	name := reflect.TypeOf(command).Elem().Name()
	return Point{when, prefix + name, withEnclosing(ctx, commandProtocol(name))}
}

// Selector chooses one of the points that a node passes. The zero value chooses none. It is not safe for concurrent use.
type Selector struct {
	words  []string
	passed int // points of the wanted protocol so far
}

// Select returns the Selector for a text of one of these forms:
//
//	after Depart    the next such point; "before" also works
//	at move 7       the 7th point of that protocol; the points before and after a step count separately
func Select(text string) Selector { return Selector{words: strings.Fields(text)} }

// Valid reports whether the text of a new Selector names a known point.
func (s *Selector) Valid() bool {
	switch w := s.words; len(w) {
	case 2:
		return (w[0] == "before" || w[0] == "after") && isStep(w[1])
	case 3:
		number, _ := strconv.Atoi(w[2])
		return w[0] == "at" && slices.Contains(Protocols(), Protocol(w[1])) && number > 0
	}
	return false
}

// Pass counts a point, and reports whether it is the chosen one. It returns true at most once.
func (s *Selector) Pass(p Point) (chosen bool) {
	switch w := s.words; {
	case len(w) == 2:
		chosen = w[0] == p.When && w[1] == p.Step
	case len(w) == 3 && w[0] == "at" && slices.Contains(p.Protocols, Protocol(w[1])):
		s.passed++
		chosen = w[2] == strconv.Itoa(s.passed)
	}
	if chosen {
		s.words = nil
	}
	return chosen
}
