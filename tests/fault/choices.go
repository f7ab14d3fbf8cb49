package main

import (
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// choices draws the options of a combination from a seed, and remembers them for printing. Each option has its own
// random stream, so adding or fixing one option does not change the others.
type choices struct {
	seed uint64
	// fixed has the options of the flag -choose. The name "others" stands for all switches that it does not list.
	fixed map[string]int
	drawn map[string]bool
	made  []string // the numbers and the enabled switches, in the syntax of -choose
}

// newChoices parses a list such as "nodes=4,triggers,plugin=0". A name without a value means 1.
func newChoices(seed uint64, fixed string) (*choices, error) {
	c := &choices{seed: seed, fixed: make(map[string]int), drawn: map[string]bool{"others": true}}
	for _, option := range splitList(fixed) {
		name, text, hasValue := strings.Cut(option, "=")
		if !hasValue {
			text = "1"
		}
		value, err := strconv.Atoi(text)
		if err != nil || value < 0 {
			return nil, fmt.Errorf("invalid choice %q; expected NAME or NAME=NUMBER", option)
		}
		c.fixed[name] = value
	}
	return c, nil
}

// splitList splits a comma-separated list, which may be empty.
func splitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// stream returns the random numbers of an option.
func (c *choices) stream(name string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(name))
	return rand.New(rand.NewPCG(c.seed, h.Sum64()))
}

// number draws one of the values.
func (c *choices) number(name string, values ...int) int {
	value, fixed := c.fixed[name]
	if !fixed {
		value = pick(c.stream(name), values...)
	}
	c.drawn[name] = true
	c.made = append(c.made, fmt.Sprintf("%s=%d", name, value))
	return value
}

// enabled draws a switch, which is on with the given probability. With the probability 0, it cannot be fixed to on.
func (c *choices) enabled(name string, probability float64) bool {
	value, fixed := c.fixed[name]
	if !fixed {
		value, fixed = c.fixed["others"]
	}
	c.drawn[name] = true
	if probability == 0 || fixed && value == 0 || !fixed && c.stream(name).Float64() >= probability {
		return false
	}
	c.made = append(c.made, name)
	return true
}

// checkNames fails if -choose names an option that was not drawn.
func (c *choices) checkNames() error {
	for name := range c.fixed {
		if !c.drawn[name] {
			return fmt.Errorf("unknown choice %q; the choices are %s", name, strings.Join(slices.Sorted(maps.Keys(c.drawn)), ", "))
		}
	}
	return nil
}

// String returns the value of -choose that fixes all options as they were drawn.
func (c *choices) String() string { return strings.Join(c.made, ",") + ",others=0" }

// pick returns a random one of the values.
func pick[T any](rnd *rand.Rand, values ...T) T { return values[rnd.IntN(len(values))] }
