package configs

import (
	"fmt"
	"io"
	"strings"
)

// Write prints c as a YAML file that Load accepts, with a comment that describes each setting.
func (c *Config) Write(w io.Writer) error {
	parent := ""
	for _, s := range settings {
		indent, name := "", s.name
		if outer, inner, nested := strings.Cut(s.name, "."); nested {
			if outer != parent {
				if _, err := fmt.Fprintf(w, "\n%s:\n", outer); err != nil {
					return err
				}
				parent = outer
			}
			indent, name = "  ", inner
		}
		if s.name == httpListen && c.HTTPListenIsDefault || s.name == "partitions" && c.PartitionsIsDefault || s.name == "labels" && c.Labels == nil ||
			s.name == "access" && c.AccessIsDefault {
			name = "# " + name
		}
		if _, err := fmt.Fprintf(w, "%s# %s (%s)\n%s%s: %s\n", indent, s.help, s.allowed, indent, name, s.format(c)); err != nil {
			return err
		}
	}
	return nil
}
