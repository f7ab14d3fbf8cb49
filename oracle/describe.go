package oracle

import (
	"fmt"
	"strings"
)

// Describe returns a short description of an encoded command for log messages.
func (m *Machine) Describe(b []byte) string {
	c, err := decodeCommand(b)
	if err != nil {
		return "malformed oracle command"
	}
	return strings.TrimPrefix(fmt.Sprintf("%T", c), "*oracle.") + " command of the oracle"
}
