package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Describe returns the kind of an encoded command and the tables that it affects, for log messages. It must be
// called on the apply goroutine.
func (m *Machine) Describe(b []byte) string {
	c, err := command.DecodeCommand(b)
	if err != nil {
		return "malformed command"
	}
	kind := strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", c.Body), "*command."))
	var tables []object.TableID
	switch body := c.Body.(type) {
	case *command.Write:
		kind, tables = body.Kind.String(), []object.TableID{body.Table}
	case *command.Prepare:
		kind = "transaction"
		for _, w := range body.Part.Writes {
			tables = append(tables, w.Table)
		}
		for i := range body.Part.Effects {
			tables = append(tables, body.Part.Effects[i].ID.Table())
		}
	}
	if len(tables) == 0 {
		return fmt.Sprintf("%s in partition %d", kind, m.partition)
	}
	slices.Sort(tables)
	var names []string
	for _, id := range slices.Compact(tables) {
		name := fmt.Sprint(id)
		if t := m.live.Tables.Get(id); t != nil {
			name = t.Desc.Name
		}
		names = append(names, name)
	}
	return fmt.Sprintf("%s of %s in partition %d", kind, strings.Join(names, ", "), m.partition)
}
